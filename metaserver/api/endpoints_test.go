package api

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// TestScopes: a path that only some roles may use needs an admin key, and the other way round.
func TestScopes(t *testing.T) {
	for _, e := range endpoints {
		if e.action != access.Operate && e.roles|trust.Block != trust.Anybody {
			t.Errorf("%s takes a limited key, and is for %s", e.path, e.roles)
		}
		if e.action == access.Operate && e.roles&trust.Client != 0 {
			t.Errorf("%s needs an admin key, and a certificate of the role %s is enough", e.path, e.roles)
		}
	}
}

// TestEveryRouteHasAnAction: a route that names objects or buckets decides about them, and the table has each path once.
func TestEveryRouteHasAnAction(t *testing.T) {
	// These name no object or bucket to which they do anything.
	unplaced := []string{
		protocol.PathBatch, protocol.PathPrefixList, protocol.PathPrefixCancel,
		protocol.PathRateLimits, protocol.PathUploadAbort, protocol.PathPrepare, protocol.PathClaims, protocol.PathReport, protocol.PathHoldRelease,
		protocol.PathSessionOpen, protocol.PathSessionClose, protocol.PathClusterStatus, protocol.PathLayout, protocol.PathCertificateUpdate,
		protocol.PathKeyTicket, protocol.PathQuery, protocol.PathKeyOwners, protocol.PathKeyExport, protocol.PathFailure,
		protocol.PathOwnKeyCreate, protocol.PathOwnKeyList, protocol.PathOwnKeyRevoke, protocol.PathGateways, protocol.PathLoadReport,
		protocol.PathCertificateHTTPS,
	}
	if len(Roles) != len(endpoints) {
		t.Errorf("%d lines have %d paths", len(endpoints), len(Roles))
	}
	for _, e := range endpoints {
		switch {
		case e.action == 0:
			t.Errorf("%s has no action", e.path)
		case e.action == access.Operate || e.action == access.ManageIdentities || slices.Contains(unplaced, e.path):
		case e.action == access.Connect || !e.namesObjects:
			t.Errorf("%s is not decided for a bucket or an object; give it an action and a function of authz_needs.go", e.path)
		}
	}
}

func TestALineMustSuitItsResponse(t *testing.T) {
	for _, e := range endpoints {
		if err := e.check(); err != nil {
			t.Error(err)
		}
	}
	if forClients("/v1/new", (*API).lookup, access.ListBucket, effects{Reveals: access.Names}, nil).check() == nil {
		t.Error("a route may return metadata without saying so")
	}
}

// TestEveryChangeOfABucketHasAnAction: a field or a setting without its own action could be changed with that of another.
func TestEveryChangeOfABucketHasAnAction(t *testing.T) {
	for number, name := range pb.SettingKind_name {
		if _, found := settingActions[pb.SettingKind(number)]; !found && number != 0 {
			t.Errorf("%s is missing in settingActions", name)
		}
	}
	fields := (&pb.BucketChange{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		change, field := &pb.BucketChange{}, fields.Get(i)
		switch m := change.ProtoReflect(); {
		case field.IsList():
			list := m.Mutable(field).List()
			list.Append(list.NewElement())
		case field.Kind() == protoreflect.BoolKind:
			m.Set(field, protoreflect.ValueOfBool(true))
		case field.Kind() == protoreflect.EnumKind:
			m.Set(field, protoreflect.ValueOfEnum(1))
		default:
			m.Set(field, m.NewField(field))
		}
		if len(actionsOfChange(change)) == 0 {
			t.Errorf("the field %s is missing in actionsOfChange", field.Name())
		}
	}
}
