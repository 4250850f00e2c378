package bucketsetting

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// parseCut reports whether input selects content-defined chunking.
func parseCut(input string) (bool, error) {
	for _, byContent := range []bool{false, true} {
		if strings.EqualFold(input, cutText(byContent)) {
			return byContent, nil
		}
	}
	return false, fmt.Errorf("by-content or fixed, not %s", protocol.Quote(input))
}

func cutText(byContent bool) string {
	if byContent {
		return "by-content"
	}
	return "fixed"
}
