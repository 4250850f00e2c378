// Package minio is the layer that takes over from MinIO. miniomode translates its command line, minioimport its
// identities, and movein copies its data while clients are served.
//
// It is the top layer of cmd/internal, and may import all others.
package minio
