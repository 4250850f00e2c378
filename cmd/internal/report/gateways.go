package report

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/s3/website"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// GatewaysTimeout is the timeout for listing gateways. It is short, because every command also works without the list.
const GatewaysTimeout = 3 * time.Second

// Gateways are the running S3 gateways, as far as they have reported to the leader.
type Gateways []*pb.Gateway

// ListGateways returns the running gateways, or none if the request fails.
func ListGateways(ctx context.Context, c *client.Client) Gateways {
	all, _ := readGateways(ctx, c)
	return all
}

func readGateways(ctx context.Context, c *client.Client) (Gateways, error) {
	ctx, cancel := context.WithTimeout(ctx, GatewaysTimeout)
	defer cancel()
	var resp pb.GatewaysAnswer
	if err := c.Ask(ctx, protocol.PathGateways, &pb.GatewaysRequest{}, &resp); err != nil {
		return nil, err
	}
	return resp.GetGateways(), nil
}

func (all Gateways) find(is func(*pb.Gateway) bool) *pb.Gateway {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return nil
}

func (all Gateways) allowPublic() bool { return all.find((*pb.Gateway).GetAllowsPublic) != nil }

// Names returns the names of the separate gateways. Only an operator learns them.
func (all Gateways) Names() (names []string) {
	for _, g := range all {
		if g.GetId() != "" {
			names = append(names, g.GetId())
		}
	}
	return names
}

// S3URL returns the value of --s3-url, or "".
func (all Gateways) S3URL() string { return all.find((*pb.Gateway).GetHasPublicUrl).GetS3Url() }

// FindS3URL returns the value of --s3-url, or else the address of a gateway's listener, or "". isLocal says that the
// servers run on this machine, so that an address on loopback leads to them.
func (all Gateways) FindS3URL(isLocal bool) string {
	return cmp.Or(all.S3URL(), all.findListener((*pb.Gateway).GetS3Url, isLocal))
}

// FindConsoleURL is FindS3URL for the console. Sign-in links lead there, so the leader takes that URL only from operators.
func (all Gateways) FindConsoleURL(isLocal bool) string {
	return cmp.Or(all.ConsoleURL(), all.findListener((*pb.Gateway).GetConsoleListenerUrl, isLocal))
}

// findListener prefers a URL that other machines can use too.
func (all Gateways) findListener(urlOf func(*pb.Gateway) string, isLocal bool) (found string) {
	for _, g := range all {
		switch u, err := url.Parse(urlOf(g)); {
		case err != nil || u.Host == "":
		case !hostport.IsLoopback(u.Host):
			return urlOf(g)
		case isLocal:
			found = cmp.Or(found, urlOf(g))
		}
	}
	return found
}

// ConsoleURL returns the value of --console-url, or "".
func (all Gateways) ConsoleURL() string {
	return all.find(func(g *pb.Gateway) bool { return g.GetConsoleUrl() != "" }).GetConsoleUrl()
}

// FindWebsite returns the URL of a bucket's website, or else a warning that says why there is none.
func (all Gateways) FindWebsite(bucket string) (address, warning string) {
	warning = fmt.Sprintf("no gateway is known to serve the website of %s; start `ashlar server` or `ashlar s3` with --website-listen and --allow-public", bucket)
	for _, g := range all {
		u, err := url.Parse(g.GetWebsiteUrl())
		if err != nil || u.Host == "" {
			continue
		}
		suffix := strings.TrimPrefix(u.Hostname(), "BUCKET")
		sites, host := s3.Websites{Domain: strings.TrimPrefix(suffix, "."), Reserved: g.GetExcludedHosts()}, bucket+suffix
		if strings.Contains(bucket, ".") && suffix != ".localhost" {
			host = bucket
		}
		switch served := sites.BucketOf(host); {
		case served == bucket:
			return text.SafeName(u.Scheme + "://" + host + strings.TrimPrefix(u.Host, u.Hostname())), ""
		case served != "":
			warning = fmt.Sprintf("%s shows the website of the bucket %s, because it is below the domain of websites; use that bucket, or another --website-domain", host, served)
		case !strings.Contains(host, "."):
			warning = fmt.Sprintf("other machines have no host name for the website of %s; start the server with --website-domain, or name the bucket after its host", bucket)
		default:
			warning = fmt.Sprintf("no website is served at %s, because the server reserves that name; use another one in --listen, --domain, --website-domain, --s3-url and --console-url, and take it out of --website-exclude",
				text.SafeName(host))
		}
	}
	return "", warning
}

// WarnOfUnserved returns a warning if a bucket is public or has a website, but visitors cannot reach it. It ignores
// settings that c may not read.
func WarnOfUnserved(ctx context.Context, c *client.Client, bucket string) string {
	read := func(kind pb.SettingKind) []byte {
		b, _ := c.Bucket(ctx, bucket, client.WithSettings(kind))
		setting, _ := b.Setting(kind)
		return setting.Value
	}
	if site := read(pb.SettingKind_SETTING_KIND_WEBSITE); len(site) > 0 {
		_, warning := ListGateways(ctx, c).FindWebsite(bucket)
		unreadable := warnOfUnreadableSite(ctx, c, bucket, site)
		if warning != "" && unreadable != "" {
			return warning + ". Also, " + unreadable
		}
		if warning = cmp.Or(warning, unreadable); warning != "" {
			return warning
		}
	}
	policy, err := access.ParseBucketPolicy(read(pb.SettingKind_SETTING_KIND_POLICY), bucket)
	acl := read(pb.SettingKind_SETTING_KIND_ACL)
	byPolicy, byACL := err == nil && policy.IsPublic(), hasGrantee(acl, protocol.Everybody) || hasGrantee(acl, protocol.AnyKey)
	if !byPolicy && byACL && IgnoresACLs(ctx, c) {
		return fmt.Sprintf("the ACL of %s has no effect, because the server has MinIO's rules of access (--minio-access); make the ACL private, and give access with a bucket policy", bucket)
	}
	if !byPolicy && !byACL {
		return ""
	}
	var block pb.PublicAccessBlock
	if block.UnmarshalVT(read(pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK)) == nil &&
		(!byPolicy || block.GetRestrictPublicBuckets()) && (!byACL || block.GetIgnorePublicAcls()) {
		return fmt.Sprintf("the public access block of %s overrides its public policy or ACL; `aws s3api delete-public-access-block` removes it", bucket)
	}
	if !ListGateways(ctx, c).allowPublic() {
		return fmt.Sprintf("the bucket %s is public, but no gateway is known to allow public access; start `ashlar server` or `ashlar s3` with --allow-public", bucket)
	}
	return ""
}

// warnOfUnreadableSite returns a warning if no policy lets visitors read the objects of a website.
func warnOfUnreadableSite(ctx context.Context, c *client.Client, bucket string, site []byte) string {
	b, err := c.Bucket(ctx, bucket, WithVisibility())
	config, _ := website.Decode(site)
	if err != nil || config.RedirectAllRequestsTo != nil {
		return ""
	}
	stored, _ := b.Setting(kindPolicy)
	if policy, err := access.ParseBucketPolicy(stored.Value, bucket); err == nil && policy.MayAllow(&access.Principal{}, access.GetObject) {
		return ""
	}
	effect := "only objects with a public ACL"
	if v, _ := VisibilityOf(b); v.IgnoresACLs || IgnoresACLs(ctx, c) {
		effect = "nothing"
	}
	return fmt.Sprintf("no policy lets visitors read %s, so its website serves %s; allow s3:GetObject to everybody with `ashlar bucket set %[1]s --policy FILE`",
		bucket, effect)
}

// IgnoresACLs reports whether the metaserver that responds has --minio-access. It returns false if the request fails.
func IgnoresACLs(ctx context.Context, c *client.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, GatewaysTimeout)
	defer cancel()
	resp, err := admin.New(c).Ticket(ctx, &pb.KeyTicketRequest{})
	return err == nil && resp.GetMinioAccess()
}

func hasGrantee(encoded []byte, grantee string) bool {
	var acl pb.ACL
	return acl.UnmarshalVT(encoded) == nil && slices.ContainsFunc(acl.GetEntries(), func(e *pb.ACLEntry) bool {
		return e.GetGrantee() == grantee
	})
}

// LocateWebsite returns the URL of a website if it is served, and a warning if visitors may not see it.
func LocateWebsite(ctx context.Context, c *client.Client, bucket string) (address, warning string) {
	b, err := c.Bucket(ctx, bucket, client.WithSettings(pb.SettingKind_SETTING_KIND_WEBSITE))
	if _, found := b.Setting(pb.SettingKind_SETTING_KIND_WEBSITE); err == nil && !found {
		return "", fmt.Sprintf("nothing is served until you run `ashlar bucket set %s --website index=index.html`", bucket)
	}
	if address, warning = ListGateways(ctx, c).FindWebsite(bucket); warning != "" {
		return "", warning
	}
	return address, WarnOfUnserved(ctx, c, bucket)
}
