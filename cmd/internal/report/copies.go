package report

import (
	"fmt"
	"strings"
)

// CopiesText says how many copies a block should have. If some of its references ask for
// another number than the cluster's default, it also says how many ask for which number.
func CopiesText(redundancy uint32, byRedundancy []uint64) string {
	text := fmt.Sprintf("%d wanted", redundancy)
	if own := OwnCopiesText(byRedundancy); own != "" {
		text += ": " + own
		if n := byRedundancy[0]; n > 0 {
			text += fmt.Sprintf(", %d for the cluster's", n)
		}
	}
	return text
}

// OwnCopiesText says how many references ask for which number of copies. It leaves out
// those that ask for the cluster's default, and returns "" if there are no others.
func OwnCopiesText(byRedundancy []uint64) string {
	var parts []string
	for r, n := range byRedundancy {
		if r == 0 || n == 0 {
			continue
		}
		ask := "references ask"
		if n == 1 {
			ask = "reference asks"
		}
		if len(parts) > 0 {
			parts = append(parts, fmt.Sprintf("%d for %d", n, r))
			continue
		}
		parts = append(parts, fmt.Sprintf("%d %s for %d", n, ask, r))
	}
	return strings.Join(parts, ", ")
}
