package client

import (
	"slices"
	"sync"
)

// maxKnownPages bounds how many batches of the block list a Reader caches besides the first. Each takes about 30 KB.
const maxKnownPages = 16

// knownPages caches pages of the block list for Seek and ReadAt.
type knownPages struct {
	mu sync.Mutex
	// first is the batch of the block list that Get looked up. recent holds later batches, newest first.
	first  []extent
	recent [][]extent
}

func (k *knownPages) find(offset int64) []extent {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, page := range k.recent {
		if found := extentsFrom(page, offset); found != nil {
			return found
		}
	}
	return extentsFrom(k.first, offset)
}

func (k *knownPages) add(page []extent) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recent = slices.Insert(k.recent[:min(len(k.recent), maxKnownPages-1)], 0, page)
}

// forget invalidates the cached block list after copies have moved or read tokens have expired. Otherwise the first
// attempt to read each listed block would fail.
func (k *knownPages) forget() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.first, k.recent = nil, nil
}

// findPage returns the block list entry that contains offset, and some entries after it. offset must lie within the
// Reader's range. The caller must not modify the result.
func (r *Reader) findPage(offset int64) ([]extent, error) {
	if page := r.pages.find(offset); page != nil {
		return page, nil
	}
	if err := r.client.addCall(); err != nil {
		return nil, err
	}
	defer r.client.calls.Done()
	ans, err := r.client.lookupObject(r.ctx, r.lookupRequest(offset, r.limit-offset))
	if err != nil {
		return nil, r.explainGone(err)
	}
	page, err := r.parsePage(ans, offset)
	if err == nil {
		r.pages.add(page)
	}
	return page, err
}
