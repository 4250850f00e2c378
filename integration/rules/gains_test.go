package rules

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/ashlar/ashlar/client/carry"
)

// checksOfGains says, for each copier and route that can move a bucket or a key, where it asks who gains access: a file, and
// a call in it. An entry without a file is exempt, and has the reason instead.
var checksOfGains = map[string]struct{ file, text string }{
	carry.Replicate.Name: {"cmd/internal/copy/replicate/keys.go", "findGains("},
	carry.Export.Name:    {"cmd/internal/copy/replicate/exported_keys.go", "promoteKeysOf("},
	carry.Import.Name:    {"cmd/internal/minio/minioimport/run_buckets.go", "gains.Find("},
	carry.Fork.Name:      {"metaserver/api/bucket_fork.go", "protectFork("},

	"BucketForkRequest":   {"metaserver/api/bucket_fork.go", "protectFork("},
	"BucketCreateRequest": {"metaserver/api/authz_needs_bucket.go", "protectPublication("},
	"BucketUpdateRequest": {"metaserver/api/authz_needs_bucket.go", "protectHandover("},
	"KeyStandbyRequest":   {"cmd/internal/copy/replicate/survey.go", "describeGains("},
	"KeyPromoteRequest":   {"cmd/internal/copy/replicate/keys.go", "findGains("},
	"KeyImportRequest":    {text: "its sender states the owner and the rights for this cluster"},
	"KeyCreateRequest":    {text: "its sender states the owner and the rights for this cluster"},
	"IdentityPutRequest":  {"metaserver/api/identity/put.go", "checkNamesakes("},
}

// TestEveryMoveAsksWhoGains finds the copiers that make buckets, and the requests that give a bucket its owner or bring a
// key or an identity.
func TestEveryMoveAsksWhoGains(t *testing.T) {
	var places []string
	for _, path := range carry.Paths {
		if path.Bucket != nil {
			places = append(places, path.Name)
		}
	}
	places = append(places, findMovingRequests()...)
	for _, place := range places {
		check, found := checksOfGains[place]
		if !found {
			t.Errorf("%s can move a bucket or a key. Let it ask package gains or access.Fork, and add it to checksOfGains.", place)
		} else if source, _ := os.ReadFile("../../" + check.file); check.file != "" && !strings.Contains(string(source), check.text) {
			t.Errorf("%s no longer calls %s in %s.", place, check.text, check.file)
		}
	}
	for place := range checksOfGains {
		if !slices.Contains(places, place) {
			t.Errorf("%s is gone; remove it from checksOfGains.", place)
		}
	}
}

func findMovingRequests() (names []string) {
	movesByName := regexp.MustCompile(`(Fork|Promote|Rename)Request$`)
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		d := m.Descriptor()
		name, fields := string(d.Name()), d.Fields()
		if d.ParentFile().Package() != "ashlar.v1" || !strings.HasSuffix(name, "Request") {
			return true
		}
		moves := movesByName.MatchString(name) || fields.ByName("owner") != nil && fields.ByName("secret") != nil
		for i := range fields.Len() {
			if inner := fields.Get(i).Message(); inner != nil {
				moves = moves || slices.Contains([]protoreflect.Name{"BucketChange", "StandbyKey", "KeyInfo", "Identity"}, inner.Name())
			}
		}
		if moves {
			names = append(names, name)
		}
		return true
	})
	return names
}
