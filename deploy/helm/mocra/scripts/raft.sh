#!/bin/sh
# Keeps a Raft cluster in step with its StatefulSet.
#   raft.sh ready        a node's readiness probe
#   raft.sh leave        a node's preStop hook
#   raft.sh reconcile    the Job of each installation and upgrade
set -u
export no_proxy='*'

hosts=$(sed 's/:7000,*/ /g' /etc/mocra/peers)
name=${hosts%%.*}
name=${name%-0}

# status [HOST]: fails if the node is down or runs without Raft.
status() { timeout 3 mocra cluster status --json --api "http://${1-127.0.0.1}:8080" 2>&1; }

# Prints the number of pods that the StatefulSet should have. Fails if that is unknown, or if it is 0, which
# stops a cluster without dissolving it.
replicas() {
    [ -n "${SCALE_PATH-}" ] || return 1
    for _ in 1 2 3; do
        scale=$(sh /etc/mocra/kubernetes.sh "$SCALE_PATH")
        case $scale in *'"kind":"Scale"'*)
            echo "$scale" | sed -n 's/.*"spec":{"replicas":\([1-9][0-9]*\)}.*/\1/p' | grep .
            return
            ;;
        esac
        sleep 1
    done
    echo "cannot read $SCALE_PATH: $scale" >&2
    return 1
}

# A rollout goes from the last pod to pod 0, and waits for each to be ready. That protects a quorum, but without
# one it would wait forever for the pods that it has yet to replace. So a pod also passes while there is no
# leader, if it has never joined a cluster or if an earlier pod is not running. Pod 0 holds up no rollout and
# gets no exception, so `helm --wait` still waits for a working cluster.
ready() {
    response=$(mocra fetch --allow-private http://127.0.0.1:8080/ready) || return
    case $response in *'"status":"ready"'*) return 0 ;; esac
    echo "$response"
    [ "${POD##*-}" -gt 0 ] && own=$(status) || return 1
    case $own in
    *'"leader":'*) return 1 ;;
    *'"cluster_id":'*) is_blocking=false ;;
    *) is_blocking=true ;;
    esac
    for host in $hosts; do
        pod=${host%%.*}
        [ "$pod" != "$POD" ] || continue
        case $(status "$host") in
        *'"leader":'*) return 1 ;;
        # Silence could be a network partition, with a quorum on its other side.
        *'connection was refused'*) [ "${pod##*-}" -gt "${POD##*-}" ] || is_blocking=true ;;
        esac
    done
    $is_blocking
}

# On a scale-down, the node leaves while its vote still counts. Any other stop keeps its membership.
leave() {
    count=$(replicas) && [ "${POD##*-}" -ge "$count" ] || return 0
    while :; do
        case $(status) in
        # A removed member cannot return. Without its log, the pod joins as a new one after a scale-up.
        *'was removed from the cluster'*) exec rm -rf "${MOCRA_RAFT__DATA_DIR:-/var/lib/mocra/raft}" ;;
        *'"role":"unjoined"'*) return 0 ;;
        esac
        mocra cluster remove "$POD" || sleep 1
    done
}

# Any pod may hold an earlier cluster, as after a reinstall, so founding needs a response from all of them.
found() {
    waiting=
    for host in $hosts; do
        state=$(status "$host") || waiting="$waiting $host"
        case $state in *'"cluster_id":'*) return 0 ;; esac
    done
    [ -n "$waiting" ] || { mocra cluster init; return; }
    echo "waiting for$waiting"
    return 1
}

# Removes the members whose pods were scaled away without leaving. Succeeds once there is none.
remove_surplus() {
    [ -n "${SCALE_PATH-}" ] || return 0
    table=$(mocra cluster status) && count=$(replicas) || return
    is_done=true
    for ordinal in $(echo "$table" | sed -n "s/^$name-\([0-9]*\) .*/\1/p"); do
        [ "$ordinal" -ge "$count" ] || continue
        is_done=false
        mocra cluster remove "$name-$ordinal"
    done
    $is_done
}

reconcile() {
    [ "$REPLICAS" -gt 0 ] || return 0
    until found; do sleep 2; done
    until remove_surplus; do sleep 2; done
    mocra cluster wait-healthy --nodes "$(replicas || echo "$REPLICAS")" --timeout 300
}

"$1"
