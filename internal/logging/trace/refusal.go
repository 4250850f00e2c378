package trace

import (
	"net/http"

	"github.com/ashlar/ashlar/protocol"
)

// IsRefusal reports whether an error of this kind is the correct response of a healthy server, such as NotFound. The caller
// gets the whole reason, so servers do not log it, and clients do not report it.
func IsRefusal(kind protocol.Kind) bool {
	switch kind {
	case protocol.HashMismatch, protocol.ShortBody, protocol.SizeExceeded, protocol.Quarantined: // damaged data
		return false
	case protocol.Busy, protocol.LimitExceeded, protocol.SessionExpired, protocol.StaleRequest: // overload, or an outage
		return false
	case protocol.NotLeader, protocol.ClaimsRefused, protocol.TicketRefused: // a caller sees these only if its retries fail
		return false
	case protocol.WrongCluster, protocol.Removed, protocol.OrderRefused: // a server that does not belong here
		return false
	}
	return kind.HTTPStatus() < http.StatusInternalServerError
}
