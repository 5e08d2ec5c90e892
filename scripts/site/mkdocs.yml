# The configuration of scripts/build-site.sh. It must work with MkDocs 1.4 (Debian 12) and 1.6 (Debian 13).
site_name: Grizzly
docs_dir: assets # pages.py adds the pages, and takes their order from docs/README.md.
use_directory_urls: false
hooks:
  - pages.py
  - dialect.py
  - diagrams.py
theme:
  name: material
  font: false # The theme would load its fonts from another host.
  palette:
    primary: brown
  features:
    - navigation.footer
extra:
  generator: false
extra_css:
  - manual.css
plugins:
  - search:
      separator: '[\s\-.,:;=()/"]+' # A search for turn_ms must find query.turn_ms.
markdown_extensions:
  - toc:
      permalink: true
      toc_depth: 3
  - pymdownx.escapeall:
      hardbreak: true
  - pymdownx.highlight
  - pymdownx.superfences
