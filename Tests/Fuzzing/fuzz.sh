#!/bin/sh
# Has the compiler's coverage-guided fuzzer look for bytes that a decoder can not take: fuzz.sh FOLDER TARGET SECONDS
# TARGET is nfs (what clients of NFS send), wire (what nodes send each other, and keep) or parsers (gRPC and protobuf, S3's XML and
# chunked encoding, and encrypted objects). Builds the modules that it needs by itself, with
# the fuzzer's instruments, into FOLDER, where what it has learned stays too; an input that breaks something lies there as found/TARGET/….
# When it is mended, put it into Tests/Fuzzing/Found/TARGET.txt (xxd -p FILE | tr -d '\n'): the tests try all of these.
set -eu
cd "$(dirname "$0")/../.."
out=$1 target=$2 seconds=$3
mkdir -p "$out/corpus/$target" "$out/found/$target"
out=$(cd "$out" && pwd)

options="-swift-version 6 -package-name atoll -parse-as-library -wmo -enable-testing -sanitize=fuzzer -g -I $out
    -enable-upcoming-feature ExistentialAny -enable-upcoming-feature MemberImportVisibility -enable-upcoming-feature InternalImportsByDefault
    -Xcc -fmodule-map-file=$PWD/Sources/Base/COpenSSL/module.modulemap -Xcc -fmodule-map-file=$PWD/Sources/Base/CISAL/module.modulemap
    -Xcc -fmodule-map-file=$PWD/Sources/Base/CExpat/module.modulemap
    -Xcc -fmodule-map-file=$PWD/Sources/Base/CVector/include/module.modulemap -module-cache-path $out/cache"
objects=

# module NAME OPTIMISATION FILE…: compiled again where a source is newer, or a module before it.
module() {
    name=$1 level=$2
    shift 2
    object=$out/$name.o
    # shellcheck disable=SC2086
    if [ -e "$object" ] && [ -z "$(find "$@" $objects -newer "$object")" ]; then
        objects="$objects $object"
        return 0
    fi
    echo "compiling $name" >&2
    # shellcheck disable=SC2086
    swiftc $options $level -module-name "$name" -emit-module -emit-module-path "$out/$name.swiftmodule" -c "$@" -o "$object.new"
    mv "$object.new" "$object"
    objects="$objects $object"
}

# In an order in which each finds what it imports. Every assertion stays.
fast="-O -enable-default-cmo -assert-config Debug"
vector_code() {
    for file in Sources/Base/CVector/*.c; do
        object=$out/$(basename "$file").o
        [ -e "$object" ] && [ -z "$(find "$file" -newer "$object")" ] || clang -O2 -fPIC -I Sources/Base/CVector/include -c "$file" -o "$object"
        objects="$objects $object"
    done
}
module DequeModule "$fast" Tests/Fuzzing/Deque.swift
case $target in
nfs)
    modules="Primitives FileAPI Namespace FileServer NFSProtocol TestSupport"
    fuzzed="Tests/Fuzzing/EntryNFS.swift $(find Tests/NFSProtocolTests -name '*.swift' ! -name '*Tests.swift' ! -name ClusterServer.swift ! -name NFSCluster.swift | sort)"
    ;;
parsers)
    vector_code
    module CSIDriver "$fast" Sources/Tools/CSIDriver/GRPC/Protobuf.swift Tests/Fuzzing/RPCError.swift
    modules="Primitives FileAPI Chunks APISchema S3Protocol Encryption TestSupport"
    fuzzed="Tests/Fuzzing/EntryParsers.swift Tests/ParserTests/FuzzedParsers.swift"
    ;;
wire)
    vector_code
    modules="Primitives FileAPI Namespace FileServer Chunks Consensus Membership Catalog Placement NodeCore TestSupport"
    fuzzed="Tests/Fuzzing/EntryWire.swift Tests/NodeCoreTests/FuzzedBytes.swift Tests/NodeCoreTests/MessageSamples.swift
        Tests/MembershipTests/PacketSamples.swift"
    ;;
*) echo "no target $target: nfs, wire or parsers" >&2 && exit 2 ;;
esac
for name in $modules; do
    folder=$(echo Sources/*/"$name")
    [ -d "$folder" ] || folder=Tests/$name
    # shellcheck disable=SC2046
    module "$name" "$fast" $(find "$folder" -name '*.swift' | sort)
done
# shellcheck disable=SC2086
module "Fuzzed_$target" "" $fuzzed
program=$out/$target
# shellcheck disable=SC2086
[ -x "$program" ] && [ -z "$(find $objects -newer "$program")" ] || swiftc -sanitize=fuzzer -o "$program" $objects -lcrypto -lisal -lexpat

# What is there already, and then as long as was said. Without the runtime's own report of a crash, which keeps the input from being written.
rm -rf "$out/seeds/$target" && mkdir -p "$out/seeds/$target"
FUZZ_SEEDS=$out/seeds/$target "$program"
SWIFT_BACKTRACE=enable=no exec "$program" "$out/corpus/$target" "$out/seeds/$target" \
    -max_total_time="$seconds" -timeout=10 -rss_limit_mb=1024 -malloc_limit_mb=256 -max_len=16384 -use_value_profile=1 \
    -artifact_prefix="$out/found/$target/" -print_final_stats=1
