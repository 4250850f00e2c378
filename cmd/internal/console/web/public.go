package web

import (
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report"
)

const (
	// maxCachedAccess bounds the buckets in the accessCache of one sign-in.
	maxCachedAccess = 5 * PageRows
	// refusalLifetime is how long a refusal is cached. The user's rights can change while the bucket's version stays.
	refusalLifetime = time.Minute
	// gatewaysLifetime is how long the flags of the gateways are cached.
	gatewaysLifetime = time.Minute
)

// PublicAccess is a report.Visibility as the signed-in user sees it. The zero value means private.
type PublicAccess struct {
	IsPublic bool
	// Unknown is the reason why the console cannot tell, or "".
	Unknown string
	// ByACL is set if the bucket's ACL makes it public, and Maybe if only the ACLs of single objects can.
	ByACL, Maybe bool
	stored       report.Visibility
}

// FindPublicAccess describes a bucket from a listing. It calls the cluster at most once, and not at all if this sign-in
// has read the same version of the bucket before.
func (r *Request) FindPublicAccess(listed client.Bucket) PublicAccess {
	return r.judgeAccess(r.findStoredAccess(listed))
}

// ReadPublicAccess describes a bucket as it is now. An error shows as Unknown.
func (r *Request) ReadPublicAccess(bucket string) PublicAccess {
	read, _ := r.readPublicAccess(bucket)
	return r.judgeAccess(read.PublicAccess)
}

// judgeAccess applies the flags of the servers. The result is not cached, because they change no bucket's version.
func (r *Request) judgeAccess(p PublicAccess) PublicAccess {
	if p.Unknown == "" {
		by := p.stored.Judge(r.signIn.checked.Load().GetMinioAccess, r.mayAllowPublic)
		p.IsPublic, p.ByACL, p.Maybe = report.DescribePublic(by) != "", strings.HasSuffix(by, "acl"), by == "maybe"
	}
	return p
}

func (r *Request) mayAllowPublic() bool {
	cache, now := &r.signIn.publicAccess, r.server.cfg.Now()
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if !now.Before(cache.gatewaysExpire) {
		cache.mayAllowPublic, cache.gatewaysExpire = report.MayAllowPublic(r.Context(), r.Client), now.Add(gatewaysLifetime)
	}
	return cache.mayAllowPublic
}

func (r *Request) findStoredAccess(listed client.Bucket) PublicAccess {
	if listed.State != client.BucketCreated {
		return evaluateAccess(listed)
	}
	cache, now := &r.signIn.publicAccess, r.server.cfg.Now()
	if known, found := cache.find(listed, now); found {
		return known
	}
	read, err := r.readPublicAccess(listed.Name)
	if err == nil {
		cache.add(listed.Name, read)
	} else if errors.Is(err, client.ErrUnauthorized) {
		cache.add(listed.Name, cachedAccess{read.PublicAccess, listed.Version, now.Add(refusalLifetime)})
	}
	return read.PublicAccess
}

// readPublicAccess reports an error both as such and in Unknown. The level Session saves a quorum round trip.
func (r *Request) readPublicAccess(bucket string) (read cachedAccess, err error) {
	b, err := r.Client.Bucket(r.Context(), bucket, report.WithVisibility(), client.WithLevel(client.Session))
	switch {
	case errors.Is(err, client.ErrUnauthorized):
		read.Unknown = "You may not read all of the bucket's access settings."
	case err != nil:
		read.Unknown = DescribeError(err)
	default:
		read.PublicAccess, read.version = evaluateAccess(b), b.Version
	}
	return read, err
}

func evaluateAccess(b client.Bucket) PublicAccess {
	v, err := report.VisibilityOf(b)
	if err != nil {
		return PublicAccess{Unknown: DescribeError(err)}
	}
	return PublicAccess{stored: v}
}

// accessCache belongs to one sign-in, because users may read the settings of different buckets. Every change of a setting
// gives the bucket a new version, so a public bucket is never shown as private.
type accessCache struct {
	mu      sync.Mutex
	buckets map[string]cachedAccess

	mayAllowPublic bool
	gatewaysExpire time.Time
}

type cachedAccess struct {
	PublicAccess
	version client.Version
	// expires is set only for a refusal.
	expires time.Time
}

func (c *accessCache) find(b client.Bucket, now time.Time) (PublicAccess, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, found := c.buckets[b.Name]
	return known.PublicAccess, found && known.version == b.Version && (known.expires.IsZero() || now.Before(known.expires))
}

func (c *accessCache) add(bucket string, read cachedAccess) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.buckets == nil || len(c.buckets) >= maxCachedAccess {
		c.buckets = map[string]cachedAccess{}
	}
	c.buckets[bucket] = read
}
