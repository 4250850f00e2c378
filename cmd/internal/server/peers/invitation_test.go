package peers

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestRequestInvitation(t *testing.T) {
	l := listen(t)
	starting := l.Addr().String()
	start(t, l, secret, starting)
	member, invited := startMember(t)
	got, err := RequestInvitation(t.Context(), Config{Peers: []string{starting, member}, Secret: secret})
	if err != nil || got.Token != "token" {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := RequestInvitation(t.Context(), Config{Peers: []string{starting}, Secret: secret}); protocol.KindOf(err) != protocol.Unavailable {
		t.Errorf("without a member: %v", err)
	}
	_, err = RequestInvitation(t.Context(), Config{Peers: []string{member}, Secret: strings.ToUpper(secret)})
	if protocol.KindOf(err) != protocol.Unauthorized || invited.Load() != 1 {
		t.Errorf("with another secret: %v, after %d invitations", err, invited.Load())
	}
}
