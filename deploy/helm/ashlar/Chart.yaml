apiVersion: v2
name: ashlar
description: Self-hosted, S3-compatible object store
type: application
home: https://github.com/ashlar/ashlar
keywords: [s3, object-storage]
kubeVersion: ">=1.25.0-0"
# `make dist` sets both versions.
version: 0.11.0-dev
appVersion: latest
