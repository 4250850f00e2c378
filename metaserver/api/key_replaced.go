package api

import (
	"sync"

	"github.com/ashlar/ashlar/internal/security/setupkey"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// maxReplacedKeys bounds the replaced first keys that are reported at once.
const maxReplacedKeys = 10

// replacedKeys caches a scan of all keys until one is changed or revoked.
type replacedKeys struct {
	mu sync.Mutex
	// keyEnded is record.Cluster.KeyEnded at the scan.
	keyEnded *protocol.Version
	found    []state.ClientKey
}

func (a *API) findReplacedKeys(r state.Reader, _ struct{}) (ids []string, err error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	now := state.KeyTimes{UnixMs: a.cfg.Now().UnixMilli(), ElapsedMs: int64(cluster.ElapsedMs)}
	cache := &a.replacedKeys
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if keyEnded := state.VersionFromPB(cluster.GetKeyEnded()); cache.keyEnded == nil || *cache.keyEnded != keyEnded {
		found, _, err := state.ListKeysIf(r, "", maxReplacedKeys, func(k state.ClientKey) bool {
			return k.Name == setupkey.ReplacedName && k.UserId == "" && !k.HasEnded(now)
		})
		if err != nil {
			return nil, err
		}
		cache.keyEnded, cache.found = &keyEnded, found
	}
	for _, k := range cache.found {
		if !k.HasEnded(now) {
			ids = append(ids, k.ID)
		}
	}
	return ids, nil
}
