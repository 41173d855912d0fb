# shellcheck shell=bash
# Starts the cluster of the start page, for the pages that assume it.
atoll up --detach
