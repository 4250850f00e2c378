//go:build !amd64

package md5lanes

func findKernel() kernel { return nil }
