//go:build !linux

package device

func namesOf(string) (disk, fileSystem string) { return "", "" }

func listLayers(string, bool) []string { return nil }

func findMountOf(string) (kind, source string) { return "", "" }
