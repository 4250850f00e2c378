//go:build !linux

package device

import (
	"fmt"
	"os"
)

func namesOf(folder string) (disk, fileSystem string) {
	number, err := statDevice(folder)
	host, unnamed := os.Hostname()
	if err != nil || unnamed != nil {
		return "", ""
	}
	return "", fmt.Sprint(host, " ", number)
}

func listLayers(string, bool) []string { return nil }

func findMountOf(string) (kind, source string) { return "", "" }
