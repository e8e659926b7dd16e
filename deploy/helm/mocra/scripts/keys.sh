#!/bin/sh
# Stores a new API key in the Secret at $SECRET_PATH, unless it has one.
set -eu

while :; do
    secret=$(sh /etc/mocra/kubernetes.sh "$SECRET_PATH")
    case $secret in
    *'"data":{'*'"keys":"'*) exit 0 ;;
    *'"kind":"Secret"'*)
        # With the version, the patch fails if another Job was faster.
        version=$(echo "$secret" | grep -o '"resourceVersion":"[^"]*"')
        key=$(od -A n -v -N 32 -t x1 /dev/urandom | tr -d ' \n')
        sh /etc/mocra/kubernetes.sh "$SECRET_PATH" -X PATCH -H 'Content-Type: application/merge-patch+json' \
            -d "{\"metadata\":{$version},\"stringData\":{\"keys\":\"$key\"}}" | grep '"kind":"Status"' || continue
        ;;
    *) echo "cannot read $SECRET_PATH: $secret" ;;
    esac
    sleep 2
done
