#!/bin/sh
# Installs the Debian or Ubuntu packages named, if they are missing. Only then does it need root or sudo.
# Usage: install-packages.sh [--optional] PACKAGE...
# With --optional, it installs those that it can, names the others and succeeds.
# ATOLL_PACKAGES=all makes optional packages required. ATOLL_PACKAGES=none installs nothing.
# shellcheck disable=SC2086 # Lists of packages are split into words.
set -eu
optional=false
[ "${1:-}" != --optional ] || { optional=true; shift; }
case ${ATOLL_PACKAGES:-} in
    "") ;;
    all) optional=false ;;
    none) exit 0 ;;
    *) echo "invalid ATOLL_PACKAGES '$ATOLL_PACKAGES'; expected all or none" >&2; exit 2 ;;
esac
missing=" $*"

give_up() {
    if $optional; then
        echo "continuing without the optional packages$missing: $1" >&2
        exit 0
    fi
    echo "cannot install$missing: $1" >&2
    exit 1
}

# A name also counts as installed if another package provides it, as libcurl4t64 provides libcurl4.
exit_if_complete() {
    installed=$(dpkg-query --show --showformat '${db:Status-Status} ${Architecture} ${Package} ${Provides}\n' |
        sed -nE "s/^installed (all|$(dpkg --print-architecture)) //p" | tr ',\n' '  ')
    set -- $missing
    missing=""
    for package; do
        case " $installed " in *" $package "*) ;; *) missing="$missing $package" ;; esac
    done
    [ -n "$missing" ] || exit 0
}

has_lists() { [ -n "$(apt-get indextargets 'Created-By: Packages')" ]; }
resolves() { apt-get install --simulate --no-install-recommends "$@" >/dev/null 2>&1; }

# Sets `wanted` to the missing packages, less the optional ones that apt does not offer.
choose() {
    wanted=$missing
    if ! $optional || ! has_lists || resolves $missing; then return; fi
    wanted=""
    for package in $missing; do
        if resolves "$package"; then wanted="$wanted $package"; fi
    done
    [ -n "$wanted" ] || give_up "not available for this system"
}

install() { $sudo apt-get install --yes --no-install-recommends -o DPkg::Lock::Timeout=600 "$@" >/dev/null; }

if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
    give_up "this system has no apt; install their equivalents, then set ATOLL_PACKAGES=none"
fi
exit_if_complete
choose
echo "installing:$wanted" >&2
# A question from a package would be invisible, and wait forever.
sudo="env DEBIAN_FRONTEND=noninteractive"
if [ "$(id -u)" != 0 ]; then
    sudo="sudo $sudo"
    { command -v sudo >/dev/null && $sudo true; } || give_up "this needs root or sudo; as root, run: apt-get install$wanted"
fi

reason="not available for this system"
if ! install $wanted 2>/dev/null; then
    # The lists are empty or out of date. The update also fails if only an unrelated source is broken.
    $sudo apt-get update >/dev/null || true
    choose
    if ! install $wanted; then
        reason="apt-get failed; see its messages above"
        if $optional && has_lists; then
            for package in $wanted; do install "$package" 2>/dev/null || true; done
        fi
    fi
fi
exit_if_complete
give_up "$reason"
