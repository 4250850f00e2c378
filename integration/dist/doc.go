// Package dist tests what `make dist` writes, as its users would: it installs the deb and
// the rpm, follows the pages about separate roles and blocks, and runs the image
// alone and as the compose files say.
// It also runs the image ashlar-minio in setups that were written for MinIO, and upgrades each kind of setup from the
// last release.
// The tests of slips type the pages about deployment and recovery, and get each line wrong first.
//
// All of this happens on throwaway machines. Each is a set of Linux namespaces with a real
// systemd, an overlay of this machine's root, and its own address. So the units run with
// their hardening, and nothing is installed on the machine of the test.
//
// The packed chart is installed into a real kube-apiserver; package kubernetes runs its pods.
// There is no Docker engine and no registry, so the scripts of the Dockerfile's build stages
// run on this machine.
//
// The tests need the full tier and root.
package dist
