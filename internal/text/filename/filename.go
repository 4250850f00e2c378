// Package filename knows which file names Windows and macOS treat specially. Exports and zip downloads use it to choose
// paths that cannot overwrite each other.
package filename

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

var (
	device     = regexp.MustCompile(`(?i)^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *(\.|$)`)
	shortAlias = regexp.MustCompile(`^[^.]{1,6}~[0-9]{1,6}(\.[^.]{0,3})?$`)
)

// IsDevice reports whether Windows opens a device for this name.
func IsDevice(name string) bool { return device.MatchString(name) }

// IsShortAlias reports whether name has the form of the 8.3 aliases under which FAT and NTFS also find other files.
func IsShortAlias(name string) bool { return shortAlias.MatchString(name) }

// Fold returns the same text for names that differ only in letter case or Unicode normalization.
func Fold(name string) string {
	if utf8.RuneCountInString(name) == len(name) {
		return strings.ToLower(name)
	}
	return norm.NFD.String(strings.ToLower(strings.ToUpper(cases.Fold().String(norm.NFD.String(name)))))
}
