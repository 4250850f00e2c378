package keys

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// unknownEndpoint is the placeholder in the example commands if the console knows no gateway.
const unknownEndpoint = "https://GATEWAY"

type secretView struct {
	Key             key
	Secret, DoneURL string
	// AWS, Rclone and Restic are POSIX shell commands that set up those tools with the key.
	AWS, Rclone, Restic     string
	KnowsGateway, UsesHTTPS bool
	// Notes name the permissions and the statements of the key's policy that have no effect.
	Notes []string
	// EndpointWarning says why clients may not reach the gateway.
	EndpointWarning string
}

func showSecret(r *web.Request, info *pb.KeyInfo, secret string, notes ...string) error {
	v := describeSecret(r, info, secret)
	v.Notes = append(v.Notes, notes...)
	return v.render(r, web.Link{Text: "Keys", URL: "/keys"})
}

func (v secretView) render(r *web.Request, list web.Link) error {
	return r.Render("secret.html", web.Page{Title: "Copy the secret now", Nav: list.Text, Crumbs: []web.Link{list}, Data: v})
}

func describeSecret(r *web.Request, info *pb.KeyInfo, secret string) secretView {
	endpoint := cmp.Or(strings.TrimSuffix(r.S3.Endpoint, "/"), unknownEndpoint)
	v := secretView{Key: describeKey(r, info), Secret: secret, KnowsGateway: r.S3.Endpoint != "", UsesHTTPS: strings.HasPrefix(endpoint, "https:")}
	v.DoneURL, v.EndpointWarning = v.Key.URL(), r.WarnOfEndpoint()
	if policy, err := access.ParseKeyPolicy([]byte(info.GetPolicy())); err == nil {
		v.Notes = apply.WarnOfKeyPolicy(policy)
	}
	v.Notes = append(v.Notes, report.WarnOfAbsentBuckets(r.Context(), r.Client, info.GetGrants())...)
	id, region, place := quoteForShell(info.GetId()), quoteForShell(r.S3.Region), choosePlace(info.GetGrants())
	exports := fmt.Sprintf("export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s", id, quoteForShell(secret))
	v.AWS = fmt.Sprintf("export AWS_ENDPOINT_URL=%s AWS_REGION=%s\n%s", quoteForShell(endpoint), region, exports)
	// Without no_check_bucket, rclone tries to create the bucket before writing, which a key restricted to a prefix is
	// not allowed to do.
	v.Rclone = fmt.Sprintf("rclone config create ashlar s3 provider=Other endpoint=%s region=%s no_check_bucket=%t \\\n  access_key_id=%s secret_access_key=%s",
		quoteForShell(endpoint), region, place.GetPrefix() != "", id, quoteForShell(secret))
	repository := "s3:" + endpoint + "/" + cmp.Or(place.GetBucket(), "backups") + strings.TrimSuffix("/"+place.GetPrefix(), "/")
	v.Restic = fmt.Sprintf("export RESTIC_REPOSITORY=%s\n%s", quoteForShell(repository), exports)
	return v
}

// choosePlace picks the grant whose bucket and prefix appear in the example commands: the first that allows writes, or
// else the first one, or nil.
func choosePlace(grants []*pb.Grant) (chosen *pb.Grant) {
	for _, g := range grants {
		if access.Verbs(g.GetVerbs())&access.Write != 0 {
			return g
		}
		chosen = cmp.Or(chosen, g)
	}
	return chosen
}

var plainWord = regexp.MustCompile(`^[\w./:@+-]+$`)

// quoteForShell quotes text as one word. Imported ids and prefixes may contain shell metacharacters.
func quoteForShell(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
