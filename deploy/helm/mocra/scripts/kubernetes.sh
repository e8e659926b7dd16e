#!/bin/sh
# Sends a request to the Kubernetes API as the pod's service account, and prints the response without spaces.
#   kubernetes.sh PATH [OPTION…]    with the options of `mocra fetch`
path=$1
shift
no_proxy='*' timeout 10 mocra fetch "https://kubernetes.default.svc$path" --allow-private \
    --ca-file /etc/mocra/kubernetes-ca.pem -H "Authorization: Bearer $(cat /etc/mocra/kubernetes-token)" "$@" |
    tr -d ' \n'
