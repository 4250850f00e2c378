// Package bucketsetting has the one table of a bucket's plain settings: those whose value is one word, such as the trash
// or a quota. The flags of `ashlar bucket`, the files of `ashlar apply` and the forms of the console all come from it.
//
// To add a setting, add a row to [All], a field to report.Bucket, and a form to the console's settings.html. If `ashlar
// apply` must refuse some changes of the setting, add a rule to apply/refusals.go. Policies, CORS and lifecycle rules
// are implemented separately.
package bucketsetting

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Setting describes one bucket setting: its name, its help text, and how to parse and display its value.
type Setting struct {
	// Name is the setting's name as a flag, as a field in a setup file, and in the console's form.
	Name string
	// Label is the setting's name for use in a sentence. If it is empty, the console has no form for the setting.
	Label string
	// Help is the usage of the flag.
	Help string
	// IsSwitch marks a flag without a value.
	IsSwitch bool
	// IsListed makes `ashlar bucket show` print the value, unless it is the default.
	IsListed bool
	// Kinds are the setting kinds that must be fetched with the bucket for Text and IsDefault to work.
	Kinds []pb.SettingKind

	value
	// parseFlag replaces the parser for flags and forms, if they accept other words than a file does.
	parseFlag func(input string, change *client.BucketChange) error
}

// value hides the type of a setting's value.
type value struct {
	parse func(input string, change *client.BucketChange) (normal string, err error)
	show  func(client.Bucket) string
}

// valueOf combines a parser, a formatter, a getter and a setter. Different values must have different texts.
func valueOf[T any](parse func(string) (T, error), format func(T) string, get func(client.Bucket) T, set func(*client.BucketChange, T)) value {
	return value{
		parse: func(input string, change *client.BucketChange) (string, error) {
			v, err := parse(input)
			if err != nil {
				return "", err
			}
			set(change, v)
			return format(v), nil
		},
		show: func(b client.Bucket) string { return format(get(b)) },
	}
}

// ParseFlag adds the value of a flag or a form to change. Its error says what the value must be.
func (s Setting) ParseFlag(input string, change *client.BucketChange) error {
	if s.parseFlag != nil {
		return s.parseFlag(input, change)
	}
	return s.AddField(input, change)
}

// ParseField parses the setting's value from a setup file. It returns the change that sets the value, and the value in
// the normalized form that Text prints. Its error describes the accepted values.
func (s Setting) ParseField(input string) (change client.BucketChange, normal string, err error) {
	normal, err = s.parse(input, &change)
	return change, normal, err
}

// AddField is ParseField for a change that has other settings too.
func (s Setting) AddField(input string, change *client.BucketChange) error {
	_, err := s.parse(input, change)
	return err
}

// Text formats the value of this setting in bucket b.
func (s Setting) Text(b client.Bucket) string { return s.show(b) }

// IsDefault reports whether b has the value of a new bucket.
func (s Setting) IsDefault(b client.Bucket) bool { return s.show(b) == s.show(client.Bucket{}) }

// Find returns the setting with a name.
func Find(name string) (Setting, bool) {
	for _, s := range All {
		if s.Name == name {
			return s, true
		}
	}
	return Setting{}, false
}
