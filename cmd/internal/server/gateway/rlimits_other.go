//go:build !linux && !darwin && !freebsd

package gateway

func readRlimits() rlimits {
	return rlimits{files: unlimited, addressSpace: unlimited, data: unlimited}
}
