package report

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
)

// PolicyText identifies a policy in one line. Policies that differ only in formatting get the same text.
func PolicyText(text string) string {
	if text == "" {
		return "none"
	}
	var value any
	canonical := []byte(strings.TrimPrefix(text, "\uFEFF"))
	if json.Unmarshal(canonical, &value) == nil {
		canonical, _ = json.Marshal(value)
	}
	sum := sha256.Sum256(canonical)
	return fmt.Sprintf("policy %x", sum[:6])
}
