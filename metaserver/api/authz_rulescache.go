package api

import (
	"sync"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// maxCachedRules bounds the buckets whose rules a metaserver keeps parsed.
const maxCachedRules = 4096

// rulesCache caches the parsed access rules of buckets. It is never stale: an entry is used only if no bucket has
// changed since it was checked, or after comparing the bucket's version.
type rulesCache struct {
	mu      sync.RWMutex
	buckets map[string]cachedRules

	// guardsMu ensures that only one request at a time rebuilds guards, the summary of all buckets' access rules.
	guardsMu sync.Mutex
	guards   *guards
}

type cachedRules struct {
	bucketRules
	// version is the version of the bucket's row when it was cached. checked is the value of
	// record.Cluster.BucketsChanged when the entry was last validated.
	checked, version protocol.Version
}

// bucketRules holds a bucket's access rules. Only an explicitly created bucket has any.
type bucketRules struct {
	*access.Bucket
	isCreated bool
	// hasFormerOwner is set if the bucket was deleted while its trash had objects of another owner than the default one.
	hasFormerOwner bool
	// wasMoving is set if the bucket was moving in from MinIO when these rules were read. A move changes the bucket's version as
	// it begins.
	wasMoving bool
}

// find returns a bucket's access rules in the metadata view r. cluster is the cluster row from the same view.
func (c *rulesCache) find(r state.Reader, cluster *record.Cluster, bucket string) (bucketRules, error) {
	changed := pbversion.From(cluster.GetBucketsChanged())
	c.mu.RLock()
	entry, known := c.buckets[bucket]
	c.mu.RUnlock()
	if known && entry.checked == changed {
		return entry.bucketRules, nil
	}
	if protocol.CheckBucket(bucket) != nil { // the handler refuses the name
		return bucketRules{Bucket: &access.Bucket{Owner: protocol.DefaultOwner}}, nil
	}
	row, err := state.BucketRow(r, bucket)
	if err != nil {
		return bucketRules{}, err
	}
	if version := pbversion.From(row.GetVersion()); !known || entry.version != version {
		entry = cachedRules{bucketRules: bucketRules{isCreated: state.IsCreated(row), hasFormerOwner: row.GetFormerOwner() != ""}, version: version}
		if entry.Bucket, err = state.AccessRules(r, bucket, row); err != nil {
			return bucketRules{}, err
		}
		if entry.wasMoving, err = hasMoveCursor(r, bucket); err != nil {
			return bucketRules{}, err
		}
	}
	entry.checked = changed
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.buckets == nil || len(c.buckets) >= maxCachedRules {
		c.buckets = map[string]cachedRules{}
	}
	c.buckets[bucket] = entry
	return entry.bucketRules, nil
}

// guards summarizes the access rules of all buckets. Block requests need it, because they name no bucket.
type guards struct {
	// version is the value of record.Cluster.GuardsChanged when this summary was built. A higher value makes it stale.
	version protocol.Version
	// hasOwners is set if a bucket has another owner than the default one.
	hasOwners bool
	policies  []*access.Policy
}

// knownGuards returns the cached summary of all buckets' access rules, or nil if it is older than the given cluster
// row.
func (c *rulesCache) knownGuards(cluster *record.Cluster) *guards {
	if cluster.GetGuardsChanged() == nil {
		return noGuards
	}
	c.guardsMu.Lock()
	defer c.guardsMu.Unlock()
	return c.guards.unlessOlder(cluster)
}

var noGuards = &guards{}

func (g *guards) unlessOlder(cluster *record.Cluster) *guards {
	if g == nil || g.version.Less(pbversion.From(cluster.GetGuardsChanged())) {
		return nil
	}
	return g
}

// collectGuards returns a summary of all buckets' access rules that is at least as recent as the metadata view r.
func (c *rulesCache) collectGuards(r state.Reader) (*guards, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil || cluster.GetGuardsChanged() == nil {
		return noGuards, err
	}
	c.guardsMu.Lock()
	defer c.guardsMu.Unlock()
	if g := c.guards.unlessOlder(cluster); g != nil {
		return g, nil
	}
	names, err := state.GuardedBuckets(r)
	if err != nil {
		return nil, err
	}
	g := &guards{version: pbversion.From(cluster.GetGuardsChanged())}
	for _, name := range names {
		rules, err := c.find(r, cluster, name)
		if err != nil {
			return nil, err
		}
		if g.hasOwners = g.hasOwners || rules.Owner != protocol.DefaultOwner; rules.Policy != nil {
			g.policies = append(g.policies, rules.Policy)
		}
	}
	c.guards = g
	return g, nil
}
