// Package clientaddress lets a console or a gateway tell the metaservers its client's address, for the audit log. It is for
// requests without a delegation, which has the address among its facts.
package clientaddress

import (
	"context"
	"net/netip"
)

// Header carries the IP address.
const Header = "Ashlar-Client-Address"

type sentKey struct{}

// ReceivedKey is the key of the header's text in the context of a server's handler. Nothing has verified it. It differs
// from the key of [With], so that a server never passes a client's claim on as its own.
type ReceivedKey struct{}

// With returns a context whose requests have the header.
func With(ctx context.Context, address netip.Addr) context.Context {
	return context.WithValue(ctx, sentKey{}, address.Unmap().WithZone(""))
}

// ToSend returns the address of [With], if there is one.
func ToSend(ctx context.Context) (netip.Addr, bool) {
	address, _ := ctx.Value(sentKey{}).(netip.Addr)
	return address, address.IsValid()
}
