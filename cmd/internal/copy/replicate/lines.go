package replicate

import (
	"encoding/json"
	"slices"
	"strings"
)

// Lines is a list of sentences that == can compare. In JSON it is an array.
type Lines string

// joinLines builds a Lines from the non-empty strings.
func joinLines(lines ...string) Lines {
	lines = slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return line == "" })
	for i, line := range lines {
		lines[i] = strings.ReplaceAll(line, "\n", "; ")
	}
	return Lines(strings.Join(lines, "\n"))
}

// List returns the sentences.
func (l Lines) List() []string {
	return strings.FieldsFunc(string(l), func(c rune) bool { return c == '\n' })
}

// MarshalJSON implements json.Marshaler.
func (l Lines) MarshalJSON() ([]byte, error) { return json.Marshal(l.List()) }

// UnmarshalJSON implements json.Unmarshaler.
func (l *Lines) UnmarshalJSON(text []byte) error {
	var lines []string
	err := json.Unmarshal(text, &lines)
	*l = joinLines(lines...)
	return err
}
