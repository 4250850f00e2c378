package identities

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestNames(t *testing.T) {
	for name, want := range map[string][2]bool{
		"ann.lee+ci@example.com": {true, true}, "sso.example:8443/realms/x": {false, true}, strings.Repeat("a", MaxName+1): {false, true},
		"": {}, "a b": {}, "a*": {}, "${x}": {}, "\u212a": {}, "a\x00": {}, strings.Repeat("a", MaxProviderName+1): {},
	} {
		if got := [2]bool{CheckName(User, name) == nil, CheckName(Provider, name) == nil}; got != want {
			t.Errorf("%q is valid for a user and a provider: %v", name, got)
		}
	}
}

func TestIDs(t *testing.T) {
	for kind := User; kind <= Provider; kind++ {
		id := MakeID(kind, [RandomSize]byte{1, 2, 3})
		if KindOfID(id) != kind || KindOfID(id[:IDLength-1]+"\n") != 0 || KindOfID(id+"A") != 0 || KindOfID("ASHK"+id[4:]) != 0 {
			t.Errorf("%s, the id of a %s", id, KindName(kind))
		}
	}
}

func TestSetDocument(t *testing.T) {
	policy := &pb.Identity{}
	for i := range 7 {
		SetDocument(policy, fmt.Sprint(i))
		SetDocument(policy, fmt.Sprint(i))
	}
	if len(policy.PolicyVersions) != protocol.MaxPolicyVersions || policy.PolicyVersions[0].Number != 3 || Document(policy) != "6" {
		t.Error(policy)
	}
	policy.PolicyVersions, policy.DefaultVersion = policy.PolicyVersions[:1], 3
	if number := AddVersion(policy, "new"); number != 8 || Document(policy) != "2" {
		t.Errorf("the new version is %d: %v", number, policy)
	}
}
