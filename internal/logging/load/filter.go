package load

import (
	"net/netip"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxFilter bounds the encoded size of a filter, in bytes.
const maxFilter = 2 << 10

// filter selects the requests of a trace.
type filter struct {
	*pb.TraceFilter
	addresses netip.Prefix
}

func parseFilter(from *pb.TraceFilter) (filter, error) {
	f := filter{TraceFilter: from}
	if size := from.SizeVT(); size > maxFilter {
		return f, protocol.Errorf(protocol.TooLarge, "the filters of a trace must total at most %d bytes, not %d", maxFilter, size)
	}
	if one, err := netip.ParseAddr(f.GetAddress()); err == nil {
		f.addresses = netip.PrefixFrom(one.Unmap(), one.Unmap().BitLen())
	} else if f.addresses, err = netip.ParsePrefix(f.GetAddress()); err != nil && f.GetAddress() != "" {
		return f, protocol.Errorf(protocol.InvalidArgument,
			"the address %s must be an IP address, or a range such as 10.0.0.0/24", protocol.Quote(f.GetAddress()))
	}
	return f, nil
}

func (f filter) matches(l *Labels, r *Result) bool {
	is := func(wanted, value string) bool { return wanted == "" || wanted == value }
	kind, parent, _ := strings.Cut(l.Parent, "/")
	return (is(f.GetKey(), l.Key) || kind == "key" && f.GetKey() == parent || f.GetKey() == l.ClaimedKey) &&
		(is(f.GetUser(), l.Parent) || kind != "key" && strings.EqualFold(f.GetUser(), parent)) &&
		is(f.GetOwner(), l.Owner) && is(f.GetBucket(), l.Bucket) && strings.HasPrefix(l.Name, f.GetPrefix()) &&
		(f.GetOperation() == "" || strings.EqualFold(f.GetOperation(), l.Operation)) &&
		(f.GetAddress() == "" || f.addresses.Contains(l.Address)) &&
		(!f.GetErrors() || r.IsRefused() || r.IsFailed()) && uint64(r.Took.Microseconds()) >= f.GetSlowerThanUs()
}
