#!/bin/bash
# renew.sh FOLDER makes the recordings that are missing, so delete those that you want to renew.
# It installs the SDKs into FOLDER, and needs minio, go, python3, npm and mvn.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1"
cd "$1"

address=127.0.0.1:${PORT:-19300}
export AWS_EC2_METADATA_DISABLED=true MINIO_UPDATE=off MINIO_BROWSER=off MINIO_CI_CD=on
export MINIO_ROOT_USER=owner MINIO_ROOT_PASSWORD=a-long-enough-secret
export MINIO_KMS_SECRET_KEY=test-key:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=
# No call causes an event, but the webhook must accept connections.
export MINIO_NOTIFY_WEBHOOK_ENABLE_hook=on MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook=http://$address/minio/health/live
data=$(mktemp -d)
HOME=$data minio server --quiet --address "$address" "$data/drive" >minio.log 2>&1 &
trap 'kill $!; wait; rm -r "$data"' EXIT
curl -fs --retry 60 --retry-delay 1 --retry-all-errors "http://$address/minio/health/cluster"

record() {
	local file=$here/../recordings/minio-$1.txt
	[ ! -f "$file" ] || return 0
	echo "== $1"
	PYTHONPATH=py-7.2.20 python3 "$here/proxy.py" "$address" "$file" "${@:2}"
}

for v in 7.2.20 7.1.0; do
	[ -d py-$v ] || python3 -m pip -q install --target py-$v minio==$v
	record py-$v env PYTHONPATH=py-$v python3 "$here/calls.py"
done
for v in 8.0.7 7.0.26; do
	[ -d js-$v ] || npm install --silent --ignore-scripts --prefix js-$v minio@$v
	record js-$v env NODE_PATH=js-$v/node_modules node "$here/calls.js"
done
for v in 9.0.4 8.5.17; do
	[ -f minio-$v-all.jar ] || mvn -q dependency:copy -Dartifact=io.minio:minio:$v:jar:all -DoutputDirectory=.
	record java-$v java -XX:TieredStopAtLevel=1 -cp minio-$v-all.jar "$here/Calls.java" $v
done
for pair in 7.4.1:calls.go 7.0.10:older.go; do
	v=${pair%:*}
	[ -d "go-$v" ] || (mkdir "go-$v" && cd "go-$v" && go mod init recorder && go get "github.com/minio/minio-go/v7@v$v")
	cp "$here/${pair#*:}" "go-$v/main.go"
	record "go-$v" go -C "go-$v" run .
done
