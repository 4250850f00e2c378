package browse

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

func TestZipPlanIsBounded(t *testing.T) {
	for pattern, fits := range map[string]int{
		"%d" + strings.Repeat("/a", 99):                          maxZipEntries / 100,
		strings.Repeat(strings.Repeat("a", 253)+"/", 4) + "%08d": maxZipNames / 1024,
	} {
		plan := zipPlan{paths: newZipPaths()}
		for i := range fits + 1 {
			err := plan.add(client.Object{Name: fmt.Sprintf(pattern, i)})
			if (protocol.KindOf(err) == protocol.TooLarge) != (i == fits) {
				t.Fatalf("object %d, where %d fit: %v", i+1, fits, err)
			}
		}
	}
}

func TestRunningZipsAreBounded(t *testing.T) {
	var all zips
	begin := func(principal string, fits bool) func() {
		t.Helper()
		end, err := all.begin(principal)
		if (err == nil) != fits {
			t.Fatalf("%s after %q: %v", principal, all.principals, err)
		}
		return end
	}
	var end func()
	for range maxOwnZips {
		end = begin("ann", true)
	}
	begin("ann", false)
	for i := maxOwnZips; i <= maxZips; i++ {
		begin(fmt.Sprint(i), i < maxZips)
	}
	end()
	begin("ann", true)
}
