#!/usr/bin/env bash
# kubernetes.sh - installs the Helm chart in a Kubernetes cluster, and upgrades, breaks, scales and restores the release
# while a client writes.
#
# The test works in a namespace of its own, which enforces the level `restricted` and is deleted at the end. It needs
# kubectl, helm and a Kubernetes cluster that provides volumes, so `make check` does not run it.
# Exit codes: 0 passed, 1 failed, 2 bad options.
# shellcheck disable=SC2016,SC2317 # the shells in the pods expand what is in single quotes; await calls functions
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib.sh"

all_steps=(upgrade rollback certificate eviction pods sidecar volume scale partitions recover bucket mutual_tls)
steps=()
failed=()
image=
context=
minio=
scheme=https
keep=no
wait_s=300

print_help() {
	cat <<-END
	Usage: tests/package/kubernetes.sh --image IMAGE [--context NAME] [--minio FILE] [--insecure] [--keep] [STEP]...

	  --image IMAGE   an image from packaging/Dockerfile that the cluster can run
	  --context NAME  the context of kubectl; required unless KUBECONFIG is set
	  --minio FILE    MinIO's server program, which is copied into a pod (from PATH, or from conda-forge)
	  --insecure      install without TLS, and leave out the steps that need it
	  --keep          leave the namespace behind

	The chart is always installed first. Then these steps run, or those that are named:
	  upgrade      a changed setting restarts every pod, and no request fails
	  rollback     an invalid setting stops the rollout, and helm rollback repairs it
	  certificate  a renewed Secret is used without a restart
	  eviction     one pod can be evicted, but not a second one
	  pods         all pods are deleted at once
	  sidecar      a pod of proxy-sidecar.yaml keeps a transaction while a host's pod is replaced
	  volume       a host loses its volume
	  scale        3, 5, 1 and 3 hosts, with the volumes kept
	  partitions   1, 3, 2 and 1 partitions, with a partitioned table
	  recover      two hosts lose their volumes, and recover restarts the cluster
	  bucket       everything is deleted, and a new installation starts from the bucket
	  mutual_tls   the pods become ready when clients need a certificate
	END
}

while [ $# -gt 0 ]; do
	case $1 in
	--image | --context | --minio)
		take_value "$1" $#
		declare "${1#--}=$2"
		shift
		;;
	--insecure) scheme=http ;;
	--keep) keep=yes ;;
	--help | -h)
		print_help
		exit 0
		;;
	*)
		[[ " ${all_steps[*]} " == *" $1 "* ]] || usage_error "unknown option or step: $1"
		steps+=("$1")
		;;
	esac
	shift
done
[ -n "$image" ] || usage_error "--image is missing"
[ -n "$context${KUBECONFIG:-}" ] || usage_error "name the Kubernetes cluster with --context or KUBECONFIG"
[ "${#steps[@]}" -gt 0 ] || steps=("${all_steps[@]}")
for program in kubectl helm openssl; do
	command -v "$program" >/dev/null || die "$program is not installed"
done
if [[ -z $minio && " ${steps[*]} " == *" bucket "* ]]; then
	fetch_conda minio "$top_dir/build-tools" minio-server
	minio=$(PATH=$top_dir/build-tools:$PATH command -v minio) || die "the step bucket needs --minio"
fi

chart=$top_dir/packaging/helm/grizzly
namespace=grizzly-test-$(openssl rand -hex 4)

# ---- Kubernetes

kube() {
	kubectl ${context:+--context "$context"} --namespace "$namespace" "$@"
}

release() {
	helm ${context:+--kube-context "$context"} --namespace "$namespace" "$@" >/dev/null
}

upgrade() {
	release upgrade db "$chart" --reuse-values "$@"
}

show_state() {
	local pod
	kube get pods,pvc,jobs -o wide
	for pod in $(kube get pods -l app.kubernetes.io/name=grizzly -o name); do
		say "--- $pod"
		kube logs "$pod" --tail 30
	done
}

clean_up() {
	local status=$?
	set +e
	[ "$status" -eq 0 ] || show_state >&2
	if [ "$keep" = yes ]; then
		say "kept: namespace $namespace"
	else
		kube delete namespace "$namespace" --timeout "${wait_s}s" >/dev/null
	fi
	rm -rf "$work"
}

# await DESCRIPTION COMMAND…: repeats the command until it succeeds.
await() {
	local give_up=$((SECONDS + wait_s))
	until "${@:2}" >"$work/await.log" 2>&1; do
		[ "$SECONDS" -lt "$give_up" ] || die "waited $wait_s s for $1: $(cat "$work/await.log")"
		sleep 1
	done
}

# put_secret NAME OPTION…: creates or replaces a Secret.
put_secret() {
	kube create secret generic "$@" --dry-run=client -o yaml | kube apply -f - >/dev/null
}

# start_pod NAME: starts an idle pod with the token, the certificates and the label run=NAME.
start_pod() {
	kube create -f - >/dev/null <<-END
	{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "$1", "labels": {"run": "$1"}}, "spec": {
	  "terminationGracePeriodSeconds": 0, "enableServiceLinks": false,
	  "securityContext": {"runAsNonRoot": true, "fsGroup": 999, "seccompProfile": {"type": "RuntimeDefault"}},
	  "containers": [{"name": "$1", "image": "$image", "command": ["sleep", "infinity"], "workingDir": "/tmp",
	    "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
	    "env": [{"name": "GRIZZLY_URL", "value": "$scheme://db:8080"}, {"name": "GRIZZLY_CA_FILE", "value": "/tls/ca.crt"}],
	    "volumeMounts": [{"name": "secrets", "mountPath": "/tls"}]}],
	  "volumes": [{"name": "secrets", "projected": {"sources": [{"secret": {"name": "db-tls"}}, {"secret": {"name": "db-token"}}]}}]}}
	END
	await "the pod $1" kube exec "$1" -- true
}

# Prints one line for each host's pod, which changes when the pod is replaced or its container restarts.
incarnations() {
	kube get pods -l app.kubernetes.io/component=host \
		-o 'jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.status.containerStatuses[0].restartCount}{"\n"}{end}'
}

lose_volumes() {
	kube delete pvc --wait=false "${@/#/data-}" >/dev/null
	kube delete pod "$@" >/dev/null
}

# ---- the database

# The shell does not retry, so it shows every failed request.
sql_shell=(grizzly --token-file /tls/token --cert-file /tls/tls.crt --key-file /tls/tls.key --retry-for 0 --list)

sql() {
	kube exec client -- "${sql_shell[@]}" "$@"
}

# has_hosts N: the StatefulSet has exactly N pods, which are up to date, ready, and the cluster's voters.
has_hosts() {
	local status members
	kube rollout status statefulset/db --watch=false | grep -E 'complete' &&
		status=$(kube get statefulset db -o 'jsonpath={.status.replicas} {.status.readyReplicas} {.status.updatedReplicas}') &&
		members=$(sql --jsonl "SHOW REPLICAS") && say "$status $members" && [ "$status" = "$1 $1 $1" ] &&
		[ "$(wc -l <<<"$members")" -eq "$1" ] && [ "$(grep '"voter"' <<<"$members" | grep -c '"up"')" -eq "$1" ]
}

await_hosts() {
	await "$1 hosts" has_hosts "$1"
}

# Starts two writers: one keeps its connection, and one connects for each write. Both append the keys of the acknowledged
# rows to the file `written`, and their errors to `errors`.
start_writes() {
	rows_before=$(kube exec client -- sh -c 'touch written && wc -l <written')
	kube exec client -- sh -c '
		insert="INSERT INTO t VALUES (hex(randomblob(12))) RETURNING id;"
		touch writing
		{
			{
				while [ -e writing ]; do echo "$insert"; sleep 0.02; done | "$@" --keep-going &
				while [ -e writing ]; do "$@" "$insert"; sleep 0.1; done
				wait
			} 2>&1 >>written | while read -r line; do echo "$(date -u +%T) $line"; done
			touch stopped
		} >errors 2>&1 </dev/null &' writers "${sql_shell[@]}"
	await "the first writes" kube exec client -- sh -c '[ "$(wc -l <written)" -gt "$0" ]' "$rows_before"
}

# stop_writes [may-fail]: the step fails if a write has failed, unless that is allowed. The next steps still run.
stop_writes() {
	local errors
	kube exec client -- rm writing
	await "the writers to end" kube exec client -- rm stopped
	errors=$(kube exec client -- cat errors)
	say "     $(($(kube exec client -- sh -c 'wc -l <written') - rows_before)) writes, $(grep -c . <<<"$errors") lines of errors"
	[[ -n $errors && ${1:-} != may-fail ]] || return 0
	head -n 20 <<<"$errors"
	result=FAIL
}

check_rows() {
	local missing
	sql "SELECT id FROM t" | sort >"$work/rows"
	kube exec client -- cat written | sort >"$work/written"
	missing=$(comm -13 "$work/rows" "$work/written" | wc -l)
	[ -s "$work/written" ] || die "no write was acknowledged"
	[ "$missing" -eq 0 ] || die "$missing acknowledged rows are missing"
}

# The service hides a pod that is ready but serves nothing. So each pod must execute a write, and read it back both from
# the master and from its own copy.
check_pods() {
	local pods pod id consistency
	pods=$(kube get statefulsets -o 'jsonpath={range .items[*]}{.metadata.name} {.spec.replicas}{"\n"}{end}' |
		awk '{ for (i = 0; i < $2; i++) print $1 "-" i }')
	[ -n "$pods" ] || die "the release has no pods"
	for pod in $pods; do
		id=$(openssl rand -hex 12)
		for consistency in linearizable session; do
			[ "$(kube exec -i "$pod" -- grizzly --retry-for 0 --list --consistency "$consistency" <<-END
				REPLACE INTO t VALUES ('$id');
				SELECT id FROM t WHERE id = '$id';
				END
			)" = "$id" ] || die "$pod does not serve a write and a $consistency read"
		done
	done
}

# ---- the steps

renew_certificate() {
	"$top_dir/scripts/make-certs.sh" --renew --host db --host store --host "*.db-hosts.$namespace.svc" \
		"$work/certs" >/dev/null
	put_secret db-tls --from-file "tls.crt=$work/certs/node.pem" --from-file "tls.key=$work/certs/node.key" \
		--from-file "ca.crt=$work/certs/ca.pem"
}

install_release() {
	local security=tls.secret=db-tls
	[ "$scheme" = https ] || security=insecure=true
	release install db "$chart" --set-string "image=$image" --set "token.secret=db-token,$security" "$@"
	await_hosts 3
}

step_install() {
	local orphan
	kube label namespace "$namespace" pod-security.kubernetes.io/enforce=restricted >/dev/null
	openssl rand -hex 24 >"$work/token"
	put_secret db-token --from-file "$work/token"
	renew_certificate
	await "the namespace's service account" kube get serviceaccount default
	start_pod client
	install_release
	kube exec db-0 -- grizzly "CREATE TABLE t(id TEXT PRIMARY KEY)"
	start_writes
	stop_writes
	orphan=$(kube exec db-0 -- sh -c 'sleep 1 >/dev/null 2>&1 & echo $!')
	await "the supervisor to collect an orphan" kube exec db-0 -- test ! -e "/proc/$orphan"
	[ "$(incarnations | grep -c ' 0$')" -eq 3 ] || die "a container was restarted: $(incarnations)"
}

step_upgrade() {
	local before
	before=$(incarnations)
	start_writes
	upgrade --set "settings.query.timeout_ms=$((20000 + SECONDS))"
	await_hosts 3
	stop_writes
	! incarnations | grep -Fx "$before" || die "these pods were not restarted"
}

step_sidecar() {
	local baton=null id pod
	# in_transaction SQL: one request of a libSQL driver, from the application's container.
	in_transaction() {
		local response
		response=$(kube exec deployment/shop -c shop -- bash -c 'exec 3<>/dev/tcp/127.0.0.1/8079 &&
			printf "POST /v2/pipeline HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s" \
				"$GRIZZLY_TOKEN" "${#0}" "$0" >&3 && cat <&3' \
			"{\"baton\":$baton,\"requests\":[{\"type\":\"execute\",\"stmt\":{\"sql\":\"$1\"}}]}")
		[[ $response == *'"type":"ok"'* && $response =~ \"baton\":([^,}]+) ]] || die "$1 through the sidecar: $response"
		baton=${BASH_REMATCH[1]}
	}
	put_secret shop-token --from-literal "token=$(cat "$work/token")"
	sed -e "s|image: .*/shop:1|image: $image\n          command: [timeout, 1d, sleep, infinity]|" \
		-e "s|image: .*/grizzly:1\$|image: $image|" -e 's|replicas: 2|replicas: 1|' \
		"$top_dir/packaging/proxy-sidecar.yaml" | kube create -f - >/dev/null
	kube rollout status deployment/shop --timeout "${wait_s}s" >/dev/null
	for pod in db-0 db-1 db-2; do
		id=$(openssl rand -hex 12)
		in_transaction BEGIN
		in_transaction "INSERT INTO t VALUES ('$id')"
		kube delete pod "$pod" --grace-period 1 >/dev/null
		in_transaction COMMIT
		await_hosts 3
		[ "$(sql "SELECT count(*) FROM t WHERE id = '$id'")" = 1 ] || die "the transaction is lost with $pod"
	done
	kube delete deployment shop --cascade=foreground >/dev/null
}

step_rollback() {
	has_refused() {
		kube logs db-2 | grep no_such_setting && kube get pod db-2 | grep -E 'Error|CrashLoopBackOff'
	}
	start_writes
	upgrade --set settings.no_such_setting=1
	await "db-2 to refuse the setting" has_refused
	release rollback db
	await_hosts 3
	stop_writes
}

step_certificate() {
	local before pod
	# shows_certificate POD
	shows_certificate() {
		kube exec client -- openssl s_client -connect "$1.db-hosts:8080" | openssl x509 | cmp - "$work/certs/node.pem"
	}
	before=$(incarnations)
	start_writes
	renew_certificate
	for pod in db-0 db-1 db-2; do
		await "$pod to use the new certificate" shows_certificate "$pod"
	done
	stop_writes
	[ "$(incarnations)" = "$before" ] || die "a pod was restarted"
}

step_eviction() {
	local before
	# evict POD
	evict() {
		kube create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f - \
			<<<'{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'"$1"'"}}'
	}
	is_replaced() {
		! incarnations | grep -Fx "$before"
	}
	before=$(incarnations | grep '^db-0 ')
	start_writes
	await "the first eviction" evict db-0
	[[ $(evict db-1 2>&1) == *"disruption budget"* ]] || die "the second eviction was not refused"
	await "a new pod" is_replaced
	await_hosts 3
	stop_writes
}

step_pods() {
	start_writes
	kube delete pod db-0 db-1 db-2 --grace-period 1 >/dev/null
	await_hosts 3
	stop_writes may-fail
}

step_volume() {
	local before
	before=$(sql "SHOW REPLICAS" | grep -F db-0. | cut -d '|' -f 1)
	start_writes
	lose_volumes db-0
	await_hosts 3
	stop_writes
	! sql "SHOW REPLICAS" | grep "^$before|" || die "the lost node is still a member"
}

step_scale() {
	local before hosts
	before=$(incarnations | grep '^db-0 ')
	for hosts in 5 1 3; do
		start_writes
		upgrade --set "hosts=$hosts"
		await_hosts "$hosts"
		if [ "$hosts" -eq 1 ]; then
			stop_writes may-fail # the service still uses a removed host until its probe has failed
		else
			stop_writes
		fi
		check_pods
		check_rows
	done
	[ "$(incarnations | grep '^db-0 ')" = "$before" ] || die "db-0 was restarted"
}

# This step follows docs/reference/helm-chart.md.
# has_partitions N: that many partitions are up and own buckets, and the table p is whole.
has_partitions() {
	local shown
	shown=$(sql "SHOW PARTITIONS") && say "$shown" && [ "$(wc -l <<<"$shown")" -eq "$1" ] &&
		[ "$(grep -c '|up|[1-9]' <<<"$shown")" -eq "$1" ] && [ "$(sql "SELECT count(*), sum(k) FROM p")" = "1000|500500" ]
}

step_partitions() {
	local partitions
	sql "CREATE TABLE p(k INTEGER PRIMARY KEY); ALTER TABLE p PARTITION BY (k);
		WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 1000) INSERT INTO p SELECT i FROM n"
	for partitions in 3 2 1; do
		start_writes
		upgrade --set "partitions=$partitions"
		await "$partitions partitions" has_partitions "$partitions"
		await_hosts 3
		stop_writes
		check_pods
	done
}

step_recover() {
	names_recover() {
		kube logs db-1 | grep recover
	}
	lose_volumes db-1 db-2
	await "db-1 to name recover" names_recover
	upgrade # the Job does not need the cluster
	kube debug db-0 --copy-to db-recover --same-node --container grizzly --profile restricted -- sleep infinity >/dev/null
	await "the copy of db-0" kube exec db-recover -- true
	kube delete statefulset db --cascade=foreground >/dev/null
	kube exec db-recover -- grizzly-supervisor recover --data-dir data --accept-loss >/dev/null
	kube exec db-recover -- grizzly-supervisor stop --data-dir data >/dev/null
	kube delete pod db-recover --now >/dev/null
	upgrade
	await_hosts 3
}

# Starts MinIO with TLS as https://store:9000, with the bucket `backups`.
start_store() {
	local secret
	secret=$(openssl rand -hex 16)
	put_secret db-archive --from-literal AWS_ACCESS_KEY_ID=test-user --from-literal "AWS_SECRET_ACCESS_KEY=$secret" \
		--from-literal "key=$(openssl rand -hex 32)" --from-file "ca.crt=$work/certs/ca.pem"
	start_pod store
	kube expose pod store --port 9000 >/dev/null
	kube exec -i store -- sh -c 'cat >minio && chmod +x minio' <"$minio"
	kube exec store -- sh -c '
		mkdir -p certs objects/backups && cp /tls/tls.crt certs/public.crt && cp /tls/tls.key certs/private.key
		HOME=/tmp MINIO_ROOT_USER=test-user MINIO_ROOT_PASSWORD=$0 MINIO_UPDATE=off MINIO_BROWSER=off \
			./minio server --certs-dir certs objects >minio.log 2>&1 </dev/null &' "$secret"
	await "MinIO" kube exec client -- openssl s_client -connect store:9000
}

step_bucket() {
	local url=s3://backups/db values files=/etc/grizzly/archive
	values=(--set "archive.secret=db-archive,restoreFrom=$url,settings.archive.url=$url"
		--set "settings.archive.endpoint=https://store:9000,settings.archive.interval_ms=1000"
		--set "settings.archive.key_file=$files/key,settings.archive.ca_file=$files/ca.crt")
	# is_archived LSN
	is_archived() {
		local list
		list=$(kube exec db-0 -- grizzly-supervisor archive list --from "$url" --data-dir data --json | tr -d ' \t\n') &&
			say "$list" && [[ $list == *'"proved":true'* && $list =~ \"to_lsn\":([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$1" ]
	}
	start_store
	start_writes
	upgrade "${values[@]}"
	await_hosts 3
	stop_writes
	await "the last write to be archived" is_archived "$(sql "SHOW REPLICAS" | cut -d '|' -f 7 | sort -n | tail -n 1)"
	kube exec db-1 -- grizzly-supervisor archive verify --from "$url" --data-dir data >/dev/null
	release uninstall db
	kube delete pvc --all >/dev/null
	install_release "${values[@]}"
}

step_mutual_tls() {
	start_writes
	upgrade --set settings.tls.client_certificates=optional,settings.tls.client_ca_file=/etc/grizzly/tls/ca.crt
	await_hosts 3
	upgrade --set settings.tls.client_certificates=required
	await_hosts 3
	stop_writes
	! kube exec client -- grizzly --token-file /tls/token --retry-for 0 "SELECT 1" 2>/dev/null ||
		die "a client without a certificate is served"
}

kube create namespace "$namespace" >/dev/null
work=$(mktemp -d -t grizzly-kubernetes-XXXXXX)
trap clean_up EXIT
for step in install "${steps[@]}"; do
	[[ $scheme == https || ($step != certificate && $step != mutual_tls && $step != sidecar) ]] || continue
	started=$SECONDS result='ok  '
	"step_$step"
	check_pods
	check_rows
	say "$result $step ($((SECONDS - started)) s)"
	[ "$result" != FAIL ] || failed+=("$step")
done
[ "${#failed[@]}" -eq 0 ] || die "writes failed in: ${failed[*]}"
say "the chart is fine"
