# shellcheck shell=bash
# Functions of the stages package and kubernetes.

cache=${XDG_CACHE_HOME:-$HOME/.cache}/anode-ci

say() { printf '== %s (after %ds)\n' "$1" "$SECONDS"; }

fail() {
  printf 'FAILED: %s\n' "$1" >&2
  exit 1
}

# name_failures lets a script say which of its lines has ended it. Many commands fail without a word.
name_failures() {
  set -o errtrace
  trap 'name_failure $?' ERR
}
name_failure() {
  local line=${BASH_LINENO[-2]}
  ((BASH_SUBSHELL == 0)) || return 0 # the script may go on
  printf 'FAILED: exit %d in %s:%d: %s\n' "$1" "$0" "$line" "$(sed -n "${line}p" "$0")" >&2
}

# eventually repeats a command until it succeeds. The limit is meant for a busy machine.
eventually() {
  local limit=$((SECONDS + 240)) said
  until said=$("$@" 2>&1); do
    ((SECONDS < limit)) || fail "still not true: $*: $said"
    sleep 0.5
  done
}

# prints succeeds if a command does, and its output matches a regular expression.
prints() {
  local said
  said=$("${@:2}") && [[ $said =~ $1 ]] && return
  printf '%s: expected success and "%s", got: %s\n' "${*:2}" "$1" "$said" >&2
  return 1
}

# refuses succeeds if a command fails, and its output matches a regular expression.
refuses() {
  local said
  ! said=$("${@:2}" 2>&1) && [[ $said =~ $1 ]] && return
  printf '%s: expected a failure and "%s", got: %s\n' "${*:2}" "$1" "$said" >&2
  return 1
}

# from_conda puts the programs of packages of conda-forge into the PATH. They stay in the cache.
from_conda() {
  local dir
  dir=$cache/conda-$(cksum <<<"$*" | cut -d ' ' -f 1)
  if [[ ! -e $dir/complete ]]; then
    command -v micromamba >/dev/null || fail "micromamba is needed to get $* from conda-forge"
    rm -rf "$dir"
    micromamba create -q -y -p "$dir" -c conda-forge "$@"
    touch "$dir/complete"
  fi
  PATH=$dir/bin:$PATH
}

need_helm() { from_conda kubernetes-helm=4.2; }

# from_debian installs the packages that the machine lacks. They must not have a service.
from_debian() {
  [[ $(dpkg-query -W -f '${db:Status-Status}\n' "$@" 2>&1 | sort -u) != installed ]] || return 0
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@" >/dev/null
}

# new_cgroups creates a control group with a name in each hierarchy, and prints their directories.
# With version 1 they are below the present ones. Version 2 allows no controllers there.
new_cgroups() {
  local controllers path dir
  if [[ -e /sys/fs/cgroup/cgroup.controllers ]]; then
    mkdir "/sys/fs/cgroup/$1" && echo "/sys/fs/cgroup/$1"
    return
  fi
  while IFS=: read -r _ controllers path; do
    controllers=${controllers:-unified}
    dir=/sys/fs/cgroup/${controllers#name=}${path%/}/$1
    [[ -d ${dir%/*} ]] || continue
    mkdir "$dir" && echo "$dir"
    if [[ -e $dir/cpuset.cpus ]]; then
      cat "$dir/../cpuset.cpus" >"$dir/cpuset.cpus"
      cat "$dir/../cpuset.mems" >"$dir/cpuset.mems"
    fi
    # By default all of its processes together would get as much time as a single one outside.
    [[ ! -e $dir/cpu.shares ]] || echo 8192 >"$dir/cpu.shares"
  done </proc/self/cgroup
}

# mount_cgroups shows process 1 of new namespaces only its own control groups.
mount_cgroups() {
  local controllers
  if [[ $(</proc/self/cgroup) == 0::/ ]]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir /sys/fs/cgroup/init && echo 1 >/sys/fs/cgroup/init/cgroup.procs
    sed -E 's/\w+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
    return
  fi
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controllers _; do
    [[ -z $controllers ]] || mount --mkdir -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done </proc/self/cgroup
}

# isolated runs a command as process 1 of new namespaces and control groups, without a route to the
# outside. Its processes, mounts and devices end with it. The script must call clean_up at its exit.
isolated() {
  mapfile -t cgroups < <(new_cgroups "anode-ci-$$")
  (
    for dir in "${cgroups[@]}"; do echo "$BASHPID" >"$dir/cgroup.procs"; done
    exec setpriv --pdeathsig KILL unshare --net --mount --pid --cgroup --uts --ipc --fork --kill-child --mount-proc \
      env -i PATH="$PATH" HOME="${work:?}" SECONDS="$SECONDS" "$@"
  ) &
  isolation=$!
  local status=0
  wait "$isolation" || status=$?
  isolation=
  return "$status"
}

# clean_up ends what isolated has started, and removes the directory $work.
clean_up() {
  local dir
  [[ -z ${isolation:-} ]] || kill -KILL "$isolation" || true
  for dir in "${cgroups[@]}"; do eventually find "$dir" -depth -type d -delete; done
  rm -rf "${work:?}"
}
