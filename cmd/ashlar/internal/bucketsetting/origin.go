package bucketsetting

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// ParseOrigin rewrites an origin for CORS as browsers send it, and refuses a value that no Origin header can match.
func ParseOrigin(input string) (string, error) {
	origin := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(input)), "/")
	_, host, _ := strings.Cut(origin, "://")
	stars := strings.Count(origin, "*")
	lacksScheme := host == "" && stars == 0
	if stars > 1 || strings.ContainsAny(host, "/ ") || lacksScheme {
		return "", fmt.Errorf("%s must look like https://app.example.com, with no path and at most one *", protocol.Quote(input))
	}
	return origin, nil
}
