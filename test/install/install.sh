#!/bin/bash
# `npm run test:install [PART...]`: installs what tests declare with `// @needs`. A part that is up to date is left alone.
#
#   debian   kcat, Python clients, Chromium and more, with apt-get; needs root or sudo
#   kafka    Apache Kafka's jars; needs JDK 25 and Maven 3.10
#   kafka-next  the Java client of the newest Kafka; likewise
#   confluent  the Java client of Confluent's registry; likewise
#   flink    Apache Flink's jars; likewise
#   spark    Apache Spark's jars; likewise
#   debezium Debezium's connector for PostgreSQL; likewise
#   python   Confluent's serializers in a virtual environment; needs Python 3.15
#   openapi  schemathesis, in a virtual environment of its own; likewise
#   go       the Go clients, into Go's own caches; needs Go 1.27
#   smoke    jest, vitest, axe-core and OpenTelemetry's SDK 2, which CI uses too
#   recipes  pg, PGlite and AWS's signer for MSK, which examples import
#   node     ts-jest, TypeScript 6, NestJS and the package linters, for the tests of the packed tarball; the registry's clients; what simulate runs
#   bullmq   BullMQ and Debian's Redis, for the queues benchmark; Redis needs root or sudo
#   nats     NATS's server and its Node client, for the tables benchmark; needs Go
#   runtimes Bun, Deno and Yarn 1, from their makers' npm packages
#   image    the Node and npm of the Dockerfile's base image, for the tests of docker/; needs Linux
#   buildah  buildah, and two Debian systems for the Dockerfile's base images; needs root or sudo
#   wine     Windows' Node, and a Debian 13 system with Wine; needs x64, and root or sudo
#   kubernetes  etcd, the API server, the controller manager and kubectl, from conda-forge; needs micromamba
#   compose  Docker Compose, from conda-forge; needs micromamba
#   stores   the S3 servers SeaweedFS and Garage; likewise
#   postgres PostgreSQL; likewise
#   releases builds of earlier releases, for the upgrade tests; needs the git history
#   previous only the two newest of these releases
#
# Jars, releases and the virtual environments go to $LOGRAFT_TEST_TOOLS, by default ~/.cache/lograft.
set -euo pipefail
cd "$(dirname "$0")"
cache=${LOGRAFT_TEST_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/lograft}
mkdir -p "$cache"

packages=(
  kcat python3-kafka python3-confluent-kafka
  python3-lz4 python3-snappy python3-zstandard # the codecs of python3-kafka
  python3-venv
  iproute2 strace # the nemesis drops links and fails syncs with them
  e2fsprogs xfsprogs btrfs-progs # small file systems that tests fill
  chromium        # the console
  prometheus      # promtool checks the metrics
  g++ make        # npm compiles lz4
  zsh fish        # completion
  busybox         # the only tools of an ordinary user, as on Alpine
  systemd         # systemd-analyze checks the unit
)

fail() {
  echo "install: $1" >&2
  exit 1
}

need() {
  command -v "$1" >/dev/null || fail "$1 is not on the PATH: $2"
}

# A folder is up to date when it has a copy of the file that it was installed from. The copy is written last.
is_current() { cmp -s "$2" "$cache/$1/installed-from"; }
mark_current() { cp "$2" "$cache/$1/installed-from"; }

as_root=()
[ "$(id -u)" = 0 ] || as_root=(sudo)

install_apt() {
  need apt-get "install the equivalents of $*, and name the other parts as arguments"
  local installed
  installed=$(dpkg-query -W -f='${db:Status-Status}\n' "$@" 2>/dev/null | grep -c '^installed$' || true)
  [ "$installed" != "$#" ] || return 0
  "${as_root[@]}" apt-get -qq update
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
    apt-get -qq -y -o DPkg::Lock::Timeout=300 install "$@" >/dev/null
}

install_debian() { install_apt "${packages[@]}"; }

install_jars() {
  need javac 'install JDK 25 or newer'
  if is_current "$1" "$1.pom.xml"; then return; fi
  need mvn 'install Maven 3.10 or newer'
  rm -rf "${cache:?}/$1.partial"
  mvn -q -B -f "$1.pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
    -DoutputDirectory="$cache/$1.partial"
  rm -rf "${cache:?}/$1"
  mv "$cache/$1.partial" "$cache/$1"
  mark_current "$1" "$1.pom.xml"
}

install_venv() {
  if is_current "$1" "$2" && "$cache/$1/bin/python" -c '' 2>/dev/null; then return; fi
  need python3 'install Python 3.15 or newer'
  python3 -m venv --clear "$cache/$1"
  "$cache/$1/bin/python" -m pip install --quiet --disable-pip-version-check -r "$2"
  mark_current "$1" "$2"
}

install_python() { install_venv python requirements.txt; }
install_openapi() { install_venv openapi schemathesis.txt; }

install_go() {
  need go 'install the version that test/wire/go/go.mod names'
  go -C ../wire/go build -buildvcs=false -o /dev/null .
}

install_npm() {
  if is_current "$1" "$1/package-lock.json"; then return; fi
  mkdir -p "$cache/$1"
  cp "$1/package.json" "$1/package-lock.json" "$cache/$1"
  (cd "$cache/$1" && npm ci --silent --ignore-scripts)
  mark_current "$1" "$1/package-lock.json"
}

install_node() {
  install_npm node
  install_npm registry
  install_npm services
  install_npm programs
}

install_bullmq() {
  command -v redis-server >/dev/null || install_apt redis-server
  install_npm bullmq
}

install_nats() {
  install_npm nats
  if is_current nats-server nats-server.txt; then return; fi
  need go 'install Go'
  GOBIN=$cache/nats-server/bin go install "$(cat nats-server.txt)"
  mark_current nats-server nats-server.txt
}

install_runtimes() {
  if is_current runtimes runtimes.txt; then return; fi
  local folder=$cache/runtimes
  rm -rf "$folder"
  xargs npm install --prefix "$folder" --silent --ignore-scripts <runtimes.txt
  # These scripts link the binary that npm has chosen for this machine.
  (cd "$folder/node_modules/bun" && node install.js)
  (cd "$folder/node_modules/deno" && node install.cjs)
  mark_current runtimes runtimes.txt
}

install_image() {
  if is_current base-image base-image.txt; then return; fi
  need npm 'install Node'
  local folder=$cache/base-image node
  node=node-linux-$(node -p process.arch)
  rm -rf "$folder"
  # base-image.txt has the placeholder NODE because the name of the package depends on the processor.
  sed "s/^NODE/$node/" base-image.txt | xargs npm install --global --prefix "$folder" --silent --ignore-scripts
  ln -sf "../lib/node_modules/$node/bin/node" "$folder/bin/node"
  ln -s "lib/node_modules/$node/include" "$folder/include"
  mark_current base-image base-image.txt
}

# Each line of base-systems.txt has the name of a system, and the packages that it has beyond Debian's minimum.
install_buildah() {
  install_apt buildah debootstrap
  if is_current base-systems base-systems.txt; then return; fi
  local folder=$cache/base-systems name included
  "${as_root[@]}" rm -rf --one-file-system "$folder"
  mkdir -p "$folder/packages"
  while read -r name included; do
    "${as_root[@]}" debootstrap --variant=minbase --include="$included" --cache-dir="$folder/packages" \
      bookworm "$folder/$name" </dev/null >"$folder/$name.log" || fail "debootstrap has failed: see $folder/$name.log"
    "${as_root[@]}" find "$folder/$name/var/cache/apt/archives" -name '*.deb' -delete
  done <base-systems.txt
  rm -rf "$folder/packages"
  mark_current base-systems base-systems.txt
}

# Node needs Wine 10, which Debian 12 lacks. It does not need Wine's dependencies for graphics and sound.
install_wine() {
  install_apt debootstrap
  if is_current wine wine.txt; then return; fi
  local folder=$cache/wine
  "${as_root[@]}" rm -rf --one-file-system "$folder"
  mkdir -p "$folder"
  {
    "${as_root[@]}" debootstrap --variant=minbase --include=libunwind8,libz-mingw-w64 trixie "$folder/system" &&
      "${as_root[@]}" chroot "$folder/system" sh -ec \
        'cd /tmp; apt-get update; apt-get download wine wine64 libwine; dpkg --force-depends -i *.deb; rm *.deb'
  } </dev/null >"$folder/system.log" 2>&1 || fail "Wine was not installed: see $folder/system.log"
  # Without --force, npm rejects packages for another platform.
  xargs npm install --prefix "$folder" --force --silent --ignore-scripts <wine.txt
  mark_current wine wine.txt
}

install_conda() {
  if is_current "$1" "$1.txt"; then return; fi
  need micromamba 'install it, see mamba.readthedocs.io'
  rm -rf "${cache:?}/$1"
  micromamba create --quiet --yes --prefix "$cache/$1" --override-channels -c conda-forge --file "$1.txt"
  mark_current "$1" "$1.txt"
}

install_previous() { build_releases $(tail -n 2 releases.txt | cut -d ' ' -f 1); }
install_releases() { build_releases $(cut -d ' ' -f 1 releases.txt); }

build_releases() {
  local commit folder
  for commit in "$@"; do
    folder=$cache/releases/$commit
    [ ! -d "$folder" ] || continue
    git cat-file -e "$commit^{commit}" || fail "commit $commit is not in this clone: run git fetch --unshallow"
    rm -rf "$folder.partial" && mkdir -p "$folder.partial"
    git -C ../.. archive "$commit" | tar -x -C "$folder.partial"
    (cd "$folder.partial" && npm ci --silent --ignore-scripts && npm run --silent build)
    mv "$folder.partial" "$folder"
  done
}

parts=(debian kafka kafka-next confluent flink spark debezium python openapi go smoke recipes node bullmq nats runtimes image buildah wine kubernetes compose stores postgres releases)
[ $# -gt 0 ] || set -- "${parts[@]}"
for part in "$@"; do
  echo "install: $part"
  case $part in
    debian | python | openapi | go | node | bullmq | nats | runtimes | image | buildah | wine | releases | previous) "install_$part" ;;
    smoke | recipes) install_npm "$part" ;;
    kubernetes | compose | stores | postgres) install_conda "$part" ;;
    kafka | kafka-next | confluent | flink | spark | debezium) install_jars "$part" ;;
    *) fail "there is no part $part: the parts are ${parts[*]} and previous" ;;
  esac
done
