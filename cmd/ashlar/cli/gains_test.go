package cli_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol"
)

// move tries a command that would give somebody new access. Each names the copiers and requests that it uses.
type move struct {
	name, places string
	try          func(carrySite)
}

var moves = []move{
	{"promotion", carry.Replicate.Name + ",KeyStandbyRequest,KeyPromoteRequest", tryPromotion},
	{"export", carry.Export.Name, tryExport},
	{"MinIO", carry.Import.Name, tryMinIO},
	{"fork", carry.Fork.Name + ",BucketForkRequest", tryFork},
	{"publication", "BucketCreateRequest", tryPublication},
	{"handover", "BucketUpdateRequest", tryHandover},
	{"namesake", "IdentityPutRequest", tryNamesake},
}

// notMoves says why nobody gains by a request.
var notMoves = map[string]string{
	"KeyImportRequest": "its sender states the owner and the rights for this cluster",
	"KeyCreateRequest": "its sender states the owner and the rights for this cluster",
}

// TestEveryMoveAsksWhoGains finds the copiers that make buckets, and the requests that give a bucket its owner or bring a
// key or an identity.
func TestEveryMoveAsksWhoGains(t *testing.T) {
	places := findMovingRequests()
	for _, path := range carry.Paths {
		if path.Bucket != nil {
			places = append(places, path.Name)
		}
	}
	for _, place := range places {
		isTried := slices.ContainsFunc(moves, func(m move) bool { return slices.Contains(strings.Split(m.places, ","), place) })
		if !isTried && notMoves[place] == "" {
			t.Errorf("%s can move a bucket or a key. Let it ask package gains or access.Fork, and add it to moves or notMoves.", place)
		}
	}
	for _, m := range moves {
		t.Run(m.name, func(t *testing.T) { m.try(newCarrySite(t)) })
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
		bringsKey := fields.ByName("owner") != nil && fields.ByName("secret") != nil
		isMove := bringsKey || movesByName.MatchString(name)
		for i := range fields.Len() {
			if inner := fields.Get(i).Message(); inner != nil {
				isMove = isMove || slices.Contains([]protoreflect.Name{"BucketChange", "StandbyKey", "KeyInfo", "Identity"}, inner.Name())
			}
		}
		if isMove {
			names = append(names, name)
		}
		return true
	})
	return names
}

func (s carrySite) runLine(code int, part, line string) string {
	s.Helper()
	return s.expect(code, part, strings.Fields(line)...)
}

func (s carrySite) putText(bucket, name string, opts ...client.Option) {
	s.Helper()
	s.must(s.c.Put(s.Context(), bucket, name, strings.NewReader(""), opts...))
}

// expectAccess requires that user, which may have flags, can read an object, or that it cannot.
func (s carrySite) expectAccess(want bool, user, object string) {
	s.Helper()
	said := s.runLine(-1, "", "key can user/"+user+" s3:GetObject "+object)
	if strings.HasPrefix(said, "yes") != want {
		s.Errorf("%s can read %s: %s", user, object, said)
	}
}

func (s carrySite) writeFile(dir, name, content string) string {
	path := filepath.Join(dir, name)
	s.must(nil, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (s carrySite) writePolicyFor(principal string) string {
	return s.writeFile(s.TempDir(), "policy.json", `{"Statement": {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::`+principal+
		`"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}}`)
}

// makeHandedOver makes the bucket docs of the owner shop, with MinIO's rule for slashes. The ACL of its object has the entry
// of the previous owner web, whose user eve may read all that web has.
func (s carrySite) makeHandedOver() {
	s.runLine(0, "", "user create eve --owner web --allow read:*")
	s.runLine(0, "", "bucket create docs --owner web")
	s.putText("docs", "a", client.WithACL(client.ACL{
		{Grantee: "web", Permission: protocol.PermissionAll}, {Grantee: "guest", Permission: protocol.PermissionRead},
	}))
	s.putText(protocol.GatewayBucket, slashes.RecordPrefix+"docs", client.WithUserMetadata(map[string]string{slashes.RecordKey: string(slashes.Dropped)}))
	s.expectAccess(true, "eve --owner web", "docs/a")
	s.runLine(0, "", "bucket set docs --owner shop")
}

// expectRulesOfHandedOver checks a copy of the bucket of makeHandedOver.
func (s carrySite) expectRulesOfHandedOver(bucket string) {
	s.Helper()
	s.runLine(1, "no", "key can user/eve --owner web s3:GetObject "+bucket+"/a")
	record, err := s.c.Stat(s.Context(), protocol.GatewayBucket, slashes.RecordPrefix+bucket)
	if rule := record.UserMetadata[slashes.RecordKey]; rule != string(slashes.Dropped) {
		s.Errorf("bucket %s has the rule %q for slashes: %v", bucket, rule, err)
	}
}

// startSource gives s a bucket of its own, and returns a cluster whose user ann may read all buckets.
func (s carrySite) startSource() carrySite {
	s.runLine(0, "", "bucket create contracts")
	from := newCarrySite(s.T)
	from.makeHandedOver()
	from.runLine(0, "", "user create ann --allow read:*")
	return from
}

func tryPromotion(s carrySite) {
	s.runLine(app.ExitPartial, "in contracts", "replicate --keys --from "+s.startSource().flags[1])
	said := s.runLine(app.ExitPartial, "own bucket contracts", "replicate promote --all")
	s.expectAccess(false, "ann", "contracts/a")
	s.expectRulesOfHandedOver("docs")

	_, printed, _ := strings.Cut(said, "run: ashlar ")
	out, err := command(s.T, strings.Fields(printed)...).CombinedOutput()
	if err != nil {
		s.Fatalf("the printed line %q fails: %s", printed, out)
	}
	s.expectAccess(true, "ann", "contracts/a")
}

func tryExport(s carrySite) {
	dir := s.TempDir()
	s.startSource().expect(0, "", "export", dir, "--keys", "--allow-unencrypted")
	s.expect(app.ExitPartial, "own bucket contracts", "import", dir, "--keys")
	s.expectAccess(false, "ann", "contracts/a")
	s.expectRulesOfHandedOver("docs")
	s.expect(0, "", "import", dir, "--keys", "--accept-wider-access")
	s.expectAccess(true, "ann", "contracts/a")

	inUse := newCarrySite(s.T)
	inUse.runLine(0, "", "bucket create docs --owner shop")
	inUse.putText("docs", "own")
	inUse.expect(-1, "differs from the export in its previous owners", "import", dir)
}

func tryMinIO(s carrySite) {
	dir := s.TempDir()
	for _, name := range []string{"groups.json", "svcaccts.json", "group_mappings.json"} {
		s.writeFile(dir, name, "{}")
	}
	s.writeFile(dir, "users.json", `{"ann": {"secretKey": "secret-of-a-user", "status": "enabled"}}`)
	s.writeFile(dir, "user_mappings.json", `{"ann": {"policy": "reader"}}`)
	s.writeFile(dir, "policies.json", `{"reader": {"Version": "2012-10-17",
		"Statement": [{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::*"]}]}}`)
	s.runLine(0, "", "bucket create contracts")
	s.expectConsent("contracts/a", "import", "--identities", dir)
}

// expectConsent requires that a command lets ann read an object only with --accept-wider-access.
func (s carrySite) expectConsent(object string, args ...string) {
	s.Helper()
	s.expect(app.ExitPrecondition, "--accept-wider-access", args...)
	s.expect(0, "", append(args, "--accept-wider-access")...)
	s.expectAccess(true, "ann --owner "+s.ownerOf(object), object)
}

func (s carrySite) ownerOf(object string) string {
	bucket, _, _ := strings.Cut(object, "/")
	b, err := s.c.Bucket(s.Context(), bucket)
	s.must(nil, err)
	return cmp.Or(b.Owner, protocol.DefaultOwner)
}

func tryFork(s carrySite) {
	s.makeHandedOver()
	s.runLine(0, "", "user create ann --owner shop --allow read:fork")
	s.expectConsent("fork/a", "bucket", "fork", "docs", "fork")
	s.expectRulesOfHandedOver("fork")
}

func tryPublication(s carrySite) {
	s.makeHandedOver()
	s.runLine(0, "", "user create ann --owner shop --allow read:shown")
	s.runLine(0, "", "snapshot create docs monday")
	s.expectConsent("shown/a", "snapshot", "publish", "docs", "monday", "shown")
	s.expectRulesOfHandedOver("shown")
	s.runLine(app.ExitPrecondition, "ashlar bucket rm shown", "bucket set docs --owner web")
}

func tryHandover(s carrySite) {
	s.makeHandedOver()
	s.expectRulesOfHandedOver("docs")
	s.runLine(0, "", "user create ann --owner shop --allow read:*")
	s.expect(0, "", "bucket", "set", "docs", "--policy", s.writePolicyFor("shop:root"))
	s.runLine(app.ExitPrecondition, "--policy none", "bucket set docs --owner finance")
	s.runLine(0, "", "bucket set docs --owner finance --policy none")
	s.expectAccess(false, "ann --owner shop", "docs/a")
}

func tryNamesake(s carrySite) {
	s.runLine(0, "", "user create ann")
	s.expect(0, "", "bucket", "create", "docs", "--policy", s.writePolicyFor("ashlar:user/ann"))
	s.runLine(0, "", "user rm ann")
	s.runLine(-1, "the policy of bucket docs", "user create ann")
	s.expectAccess(false, "ann", "docs/a")
}
