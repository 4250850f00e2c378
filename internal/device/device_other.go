//go:build !linux

package device

func namesOf(string) (disk, fileSystem string) { return "", "" }
