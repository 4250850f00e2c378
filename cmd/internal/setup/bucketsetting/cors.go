package bucketsetting

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// defaultPorts are the ports that browsers leave out of an origin.
var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// ParseOrigin rewrites an origin for CORS as browsers send it, and refuses a value that no Origin header can match.
func ParseOrigin(input string) (string, error) {
	origin := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(input)), "/")
	if err := CheckCORSWord(origin); err != nil {
		return "", err
	}
	scheme, host, hasScheme := strings.Cut(origin, "://")
	if !hasScheme {
		scheme, host = "", origin
	}
	stars := strings.Count(origin, "*")
	// A star can stand for the scheme. Local files and sandboxed pages have the origin null.
	lacksScheme := scheme == "" && stars == 0 && origin != "null"
	if stars > 1 || host == "" || strings.ContainsAny(host, "/?#@") || lacksScheme {
		return "", fmt.Errorf("%s must look like https://app.example.com, with no path and at most one *", protocol.Quote(input))
	}
	return strings.TrimSuffix(origin, defaultPorts[scheme]), nil
}

// CheckCORSWord refuses an origin, a method or a header name that no request can have.
func CheckCORSWord(word string) error {
	switch {
	case strings.ContainsAny(word, " ,"):
		return fmt.Errorf("%s has a space or a comma; give each value by itself", protocol.Quote(word))
	case strings.ContainsFunc(word, func(c rune) bool { return c < ' ' || c > '~' }):
		return fmt.Errorf("%s has a character that is not printable ASCII; write an international domain in Punycode, as in xn--bcher-kva.example",
			protocol.Quote(word))
	}
	return nil
}

// ParseMaxAge reads for how many seconds a browser may cache a CORS rule. A number without a unit is seconds, as in S3.
func ParseMaxAge(input string) (seconds int, err error) {
	unit := ""
	if _, err := strconv.Atoi(input); err == nil {
		unit = "s"
	}
	age, err := text.ParseDuration(input + unit)
	if err != nil || age < 0 || age > math.MaxInt32*time.Second || age%time.Second != 0 {
		return 0, fmt.Errorf("a number of seconds, such as 3600, or a time such as 1h; not %s", protocol.Quote(input))
	}
	return int(age / time.Second), nil
}
