# Runs the gate on GitHub Actions. actionlint accepts this file, but it has never run there.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      # Debian 12, whose linters the sources follow, with git and the Node.js that the tests require.
      image: node:26-bookworm
      # Scenarios create network namespaces, mount small disks, and leave orphaned processes for init to reap.
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The linters, the choice of scenarios and the upgrade tests read the history.
          persist-credentials: false
      - name: Let root read the runner's repository
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install micromamba, which fetches Django, Helm and MinIO
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run
      - name: Keep the logs of failed tests
        if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs
          path: |
            build-*/*.log
            build-*/integration-failures
            build-*/chaos-failures
