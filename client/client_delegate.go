package client

import (
	"context"

	"github.com/ashlar/ashlar/client/internal/meta"
)

// Delegate is a client on whose behalf a gateway sends requests.
type Delegate interface {
	// Delegation returns the client's encoded access.Delegation, or nil if the gateway acts on its own behalf.
	Delegation() []byte
	// RenewTicket is called when a metaserver has refused the ticket, the token for delegated authentication. Unless it
	// fails, the request is sent again.
	RenewTicket(ctx context.Context) error
}

// ForDelegate returns a context whose bucket and object requests are authorized as d instead of with the client's own
// key. A nil d undoes that. It requires the "gateway" permission or operator rights. d must be safe for concurrent use.
//
// Requests in a delegated context cannot set a bucket's trash retention, replication factor or erasure code.
func ForDelegate(ctx context.Context, d Delegate) context.Context { return meta.ForDelegate(ctx, d) }
