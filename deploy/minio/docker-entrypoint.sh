#!/bin/sh
# The entry point of the image ashlar-minio. Charts written for MinIO call it by this name.
[ "${1-}" != mc ] || exec "$@"
[ "${1-}" != minio ] || shift
exec minio "$@"
