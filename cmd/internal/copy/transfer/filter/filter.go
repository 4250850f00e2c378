// Package filter chooses names by the patterns of --include and --exclude.
//
// A name is a path below the folder or prefix that a command works on, with "/" between its
// parts. The name of a folder ends in "/". Patterns are written as for rclone:
//
//	"*"     any characters but "/"
//	"**"    any characters
//	"?"     one character but "/"
//	[a-z]   one of these characters; [!a-z] one of the others
//	{a,b}   one of these patterns
//	\*      the character itself
//
// A pattern matches the last parts of a name. If it begins with "/", it matches the whole
// name. If it ends in "/", it matches a folder and everything below it.
//
// The last rule that matches decides, as for the AWS CLI. A name that no rule matches is
// included, unless the first rule includes.
package filter

import (
	"slices"
	"strings"
)

// Filter is a list of rules. The zero value includes every name.
type Filter struct{ rules []rule }

type rule struct {
	pattern
	includes bool
}

// Add appends a rule that includes or excludes. It returns InvalidArgument for a malformed pattern.
func (f *Filter) Add(text string, includes bool) error {
	p, err := parsePattern(text)
	if err == nil {
		f.rules = append(f.rules, rule{p, includes})
	}
	return err
}

// AddDefault is Add for a rule without an explicit position. It goes where it selects the fewest names: first if it
// includes, so that it overrides no other rule, and last if it excludes.
func (f *Filter) AddDefault(text string, includes bool) error {
	err := f.Add(text, includes)
	if last := len(f.rules) - 1; err == nil && includes {
		f.rules = append([]rule{f.rules[last]}, f.rules[:last]...)
	}
	return err
}

// IsEmpty reports whether there is no rule.
func (f Filter) IsEmpty() bool { return len(f.rules) == 0 }

// Includes reports whether the name is chosen.
func (f Filter) Includes(name string) bool {
	for _, r := range slices.Backward(f.rules) {
		if r.expression.MatchString(name) {
			return r.includes
		}
	}
	return f.includesOthers()
}

func (f Filter) includesOthers() bool { return f.IsEmpty() || !f.rules[0].includes }

// Reaches reports whether the name is chosen, or is that of a folder below which a name may be
// chosen. Other folders need not be read.
func (f Filter) Reaches(name string) bool {
	if !strings.HasSuffix(name, "/") {
		return f.Includes(name)
	}
	for _, r := range slices.Backward(f.rules) {
		switch {
		case r.includes && (strings.HasPrefix(name, r.start) || strings.HasPrefix(r.start, name)):
			return true
		case !r.includes && r.isOpen && r.expression.MatchString(name):
			return false
		}
	}
	return f.includesOthers()
}
