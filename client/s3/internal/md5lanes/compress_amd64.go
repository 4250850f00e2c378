package md5lanes

import "golang.org/x/sys/cpu"

func findKernel() kernel {
	if !cpu.X86.HasAVX2 {
		return nil
	}
	return compressAVX2
}

//go:noescape
func compressAVX2(state *[4][width]uint32, content *[width]*buffer, from, to int)
