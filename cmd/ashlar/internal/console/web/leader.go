package web

import (
	"context"
	"time"
)

// leaderWait is how long a page waits for a leader. Then it shows what one metaserver knows.
const leaderWait = 2 * time.Second

// PreferLeader reads from the leader. If that fails, it reads again with stale, so that a page also works without a quorum.
func PreferLeader[T any](r *Request, read func(ctx context.Context, stale bool) (T, error)) (T, error) {
	waiting, cancel := context.WithTimeout(r.Context(), leaderWait)
	defer cancel()
	if answer, err := read(waiting, false); err == nil {
		return answer, nil
	}
	return read(r.Context(), true)
}
