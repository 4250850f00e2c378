// Package text prints sizes, times, durations, counts and names for people, and reads the first three as people write them.
//
// It is pure: it does no I/O and reads no clock, so the state machine may use it.
package text

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/ashlar/ashlar/protocol"
)

type integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64
}

// Count returns a number with its noun, such as "1 block" or "3 bad copies".
func Count[N integer](n N, noun string) string { return fmt.Sprintf("%d %s", n, Plural(n, noun)) }

// Plural returns the form of a regular noun that goes with n.
func Plural[N integer](n N, noun string) string {
	if n == 1 {
		return noun
	}
	if stem, endsInY := strings.CutSuffix(noun, "y"); endsInY && strings.TrimRight(stem, "aeou") == stem {
		return stem + "ies"
	}
	return noun + "s"
}

// SafeName returns name unchanged if a terminal can print it, otherwise quoted.
func SafeName(name string) string {
	for _, r := range name {
		if !unicode.IsPrint(r) || r == unicode.ReplacementChar {
			return protocol.Quote(name)
		}
	}
	return name
}

// QuoteIfNeeded quotes a word of a list if it is empty, or has a separator or a control character.
func QuoteIfNeeded(text string) string {
	if text == "" || strings.ContainsAny(text, ` ,;="`) || strings.ContainsFunc(text, func(c rune) bool { return !unicode.IsPrint(c) }) {
		return strconv.Quote(text)
	}
	return text
}
