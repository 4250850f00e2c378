package state_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// releasedFields has the field numbers of each message in the log of one feature level.
type releasedFields map[protoreflect.Name][]protowire.Number

// readReleasedFields reads a list that was made from the .proto files of the release of a level. It never
// changes, unless a message gets another name.
func readReleasedFields(t *testing.T, level uint32) releasedFields {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprint("testdata/golden/fields", level))
	if err != nil {
		t.Fatal(err)
	}
	out := releasedFields{}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		name := protoreflect.Name(words[0])
		for _, word := range words[1:] {
			n, err := strconv.Atoi(word)
			if err != nil {
				t.Fatal(err)
			}
			out[name] = append(out[name], protowire.Number(n))
		}
	}
	return out
}

// of returns the numbers of a message. The list has its full name where two messages share a name.
func (r releasedFields) of(m protoreflect.Message) []protowire.Number {
	if numbers, ok := r[protoreflect.Name(m.Descriptor().FullName())]; ok {
		return numbers
	}
	return r[m.Descriptor().Name()]
}

func (r releasedFields) has(m protoreflect.Message, n protowire.Number) bool {
	return slices.Contains(r.of(m), n)
}

// storedWhole lists the fields that a release copies into rows, with all that is unknown in them.
var storedWhole = []protoreflect.FullName{
	"ashlar.record.v1.PutKey.grants", "ashlar.record.v1.EmptyTrash.next_version", "ashlar.record.v1.ImportKey.grants", "ashlar.record.v1.Expire.cursor",
	"ashlar.record.v1.PutStandbyKey.row", "ashlar.record.v1.PutKey.bindings", "ashlar.record.v1.ImportKey.bindings", "ashlar.record.v1.BindKey.bindings",
}

// laterFields counts the fields that such messages have got all the same. TestLevel4StoresLimitAsUnknown and
// TestLevel9StoresLaterFieldsAlike cover those that a client can choose. A KeyInfo is encoded by a metaserver.
var laterFields = map[protoreflect.Name]int{"Identity": 1, "Grant": 2, "KeyInfo": 2}

// TestLevel9StoresLaterFieldsAlike: release 0.9 stores any bytes in the later fields of a key's grant, and keeps them when
// it writes the row again. This build stores the same bytes, and can read the rows.
func TestLevel9StoresLaterFieldsAlike(t *testing.T) {
	field := func(number uint64, kind protowire.Type, value string) string {
		return string(protowire.AppendVarint(nil, number<<3|uint64(kind))) + value
	}
	b, canonical := newLimitTest(t, 9), string(marshal(t, &pb.Grant{IsPlace: true}))
	b.unchecked = true // Check reports such rows as not canonical.
	for i, unknown := range []string{
		canonical, canonical + canonical, field(1330, protowire.VarintType, "\x00"), field(1331, protowire.VarintType, "\x05"),
		field(1330, protowire.BytesType, "\x01\xff"), field(1330+1<<32, protowire.VarintType, "\x01"),
		field(900, protowire.VarintType, "\x01") + canonical, canonical + field(19000, protowire.BytesType, "\x01a"),
	} {
		grant := &pb.Grant{Verbs: 1, Bucket: "docs", Prefix: "a/"}
		grant.ProtoReflect().SetUnknown([]byte(unknown))
		id, grants := "the-key-"+string(rune('a'+i)), []*pb.Grant{grant}
		want := protowire.AppendBytes(nil, marshal(t, grant))
		b.mustApply(&record.Command{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: id, Grants: grants, Sealed: []byte("first")}}})
		b.mustApply(&record.Command{Body: &record.Command_RotateKey{RotateKey: &record.RotateKey{Id: id, Sealed: []byte("second")}}})
		if key, err := state.FindKey(b.table, id); err != nil || !bytes.Contains(marshal(t, key.Key), want) {
			t.Errorf("with %x: stored %v, %v", unknown, key, err)
		}
		row := &record.StandbyKey{Standby: &pb.StandbyKey{Key: &pb.KeyInfo{Id: id, Grants: grants}, Source: idOf("other")}, Sealed: []byte("first")}
		b.mustApply(&record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Id: id, Row: row}}})
		if got, _, err := b.table.Get([]byte("Q" + id)); err != nil || !bytes.Equal(got, marshal(t, row)) {
			t.Errorf("with %x: stored %x as a standby key, %v", unknown, got, err)
		}
		if list, err := state.ListStandbyKeys(b.table, &pb.KeyStandbyListRequest{}); err != nil || len(list.Keys) != i+1 {
			t.Errorf("with %x: listed %v, %v", unknown, list, err)
		}
	}
}

// TestLevel4StoresUnknownFields is TestLevel2StoresUnknownFields for what level 4 adds.
func TestLevel4StoresUnknownFields(t *testing.T) {
	put, released := &record.PutStandbyKey{}, readReleasedFields(t, 4)
	fillField(put.ProtoReflect(), put.ProtoReflect().Descriptor().Fields().ByName("row"), 5)
	released.visit(put.Row.ProtoReflect(), func(m protoreflect.Message) {
		if d := m.Descriptor(); d.Fields().Len() != len(released.of(m))+laterFields[d.Name()] {
			t.Errorf("%s has a new field", d.FullName())
		}
		m.SetUnknown([]byte("\x78\x01"))
	})
	entry := encodeEntry(t, &record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: put}})
	var got record.Entry
	if err := got.UnmarshalAtLevel(entry, 4); err != nil || !bytes.Equal(marshal(t, &got), entry) {
		t.Errorf("decoded %v, %v", &got, err)
	}
}

// TestLevel4StoresLimitAsUnknown: the release of level 4 accepts the field limit in a standby user, and stores it after
// the fields that it knows. This build stores the same bytes, whatever they are, and can read the row.
func TestLevel4StoresLimitAsUnknown(t *testing.T) {
	field := func(number uint64, kind protowire.Type, value string) string {
		return string(protowire.AppendVarint(nil, number<<3|uint64(kind))) + value
	}
	b, canonical := newLimitTest(t, 4), string(marshal(t, &pb.Identity{Limit: &pb.Limit{QuotaBytes: 1, BytesPerSecond: 2}}))
	b.unchecked = true // Check reports such rows as not canonical.
	for _, unknown := range []string{
		field(800, protowire.BytesType, "\x01\xff"), field(800+1<<32, protowire.BytesType, "\x01\xff"), field(800, protowire.VarintType, "\x01"),
		field(800, protowire.StartGroupType, "\x08\x01\x0c"), field(800, protowire.BytesType, "\x02\x08\x00"), canonical, canonical + canonical,
		field(900, protowire.VarintType, "\x01") + canonical + field(19000, protowire.BytesType, "\x01a"),
	} {
		user := newIdentity(identities.User, "ann")
		user.ProtoReflect().SetUnknown([]byte(unknown))
		id := identities.StandbyID(user.Id)
		row := &record.StandbyKey{Standby: &pb.StandbyKey{Key: &pb.KeyInfo{Id: id}, Source: idOf("other"), Identity: user}}
		b.mustApply(&record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Id: id, Row: row}}})
		if got, _, err := b.table.Get([]byte("Q" + id)); err != nil || !bytes.Equal(got, marshal(t, row)) {
			t.Errorf("with %x: stored %x, %v", unknown, got, err)
		}
		if list, err := state.ListStandbyKeys(b.table, &pb.KeyStandbyListRequest{}); err != nil || len(list.Keys) != 1 {
			t.Errorf("with %x: listed %v, %v", unknown, list, err)
		}
	}
}

// The release of level 10 stores a key's bindings with their unknown fields. So this build must not know more of them.
func TestLevel10StoresBindingsWhole(t *testing.T) {
	for _, m := range []proto.Message{&pb.Bindings{}, &pb.Binding{}} {
		if d := m.ProtoReflect().Descriptor(); d.Fields().Len() != len(readReleasedFields(t, 10)[d.Name()]) {
			t.Errorf("%s has a new field", d.Name())
		}
	}
}

// TestLevel3StoresUnknownFields is TestLevel2StoresUnknownFields for what level 3 adds.
func TestLevel3StoresUnknownFields(t *testing.T) {
	cursor := &pb.LifecycleCursor{}
	if d := cursor.ProtoReflect().Descriptor(); d.Fields().Len() != len(readReleasedFields(t, 3)[d.Name()]) {
		t.Errorf("%s has a new field", d.Name())
	}
	cursor.ProtoReflect().SetUnknown([]byte("\x78\x01"))
	entry := encodeEntry(t, expireCommand(&record.Expire{Cursor: cursor}))
	var got record.Entry
	if err := got.UnmarshalAtLevel(entry, 3); err != nil || !bytes.Equal(marshal(t, &got), entry) {
		t.Errorf("decoded %v, %v", &got, err)
	}
}

// TestLevel2StoresUnknownFields: what the release of level 2 stores, this build must store too, in the
// same order. So it must not know more fields of these messages.
func TestLevel2StoresUnknownFields(t *testing.T) {
	grant, version := &pb.Grant{}, &pb.Version{}
	for _, m := range []protoreflect.Message{grant.ProtoReflect(), version.ProtoReflect()} {
		if d := m.Descriptor(); d.Fields().Len() != len(readReleasedFields(t, 2)[d.Name()])+laterFields[d.Name()] {
			t.Errorf("%s has a new field", d.Name())
		}
		m.SetUnknown([]byte("\x78\x01"))
	}
	entry := encodeEntry(t,
		&record.Command{Body: &record.Command_PutKey{PutKey: &record.PutKey{Grants: []*pb.Grant{grant}}}},
		&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{NextVersion: version}}})
	var got record.Entry
	if err := got.UnmarshalAtLevel(entry, 2); err != nil || !bytes.Equal(marshal(t, &got), entry) {
		t.Errorf("decoded %v, %v", &got, err)
	}
}

// visit calls fn for m and for each message in it that the release knows.
func (r releasedFields) visit(m protoreflect.Message, fn func(protoreflect.Message)) {
	fn(m)
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil || !r.has(m, f.Number()) || slices.Contains(storedWhole, f.FullName()):
		case f.IsList():
			for i := range v.List().Len() {
				r.visit(v.List().Get(i).Message(), fn)
			}
		default:
			r.visit(v.Message(), fn)
		}
		return true
	})
}

// fillField gives a field a value that is not the default. In a message it fills all fields, to the
// given depth.
func fillField(m protoreflect.Message, f protoreflect.FieldDescriptor, depth int) {
	v := m.NewField(f)
	if f.IsList() {
		v = v.List().NewElement()
	}
	switch v.Interface().(type) {
	case protoreflect.Message:
		for i := 0; depth > 0 && i < f.Message().Fields().Len(); i++ {
			fillField(v.Message(), f.Message().Fields().Get(i), depth-1)
		}
	case bool:
		v = protoreflect.ValueOf(true)
	case string:
		v = protoreflect.ValueOf("text")
	case []byte:
		v = protoreflect.ValueOf(idOf("bytes"))
	case protoreflect.EnumNumber:
		v = protoreflect.ValueOfEnum(1)
	case int32:
		v = protoreflect.ValueOfInt32(1)
	case int64:
		v = protoreflect.ValueOfInt64(1)
	case uint32:
		v = protoreflect.ValueOfUint32(1)
	case uint64:
		v = protoreflect.ValueOfUint64(1)
	}
	if f.IsList() {
		m.Mutable(f).List().Append(v)
	} else {
		m.Set(f, v)
	}
}

// TestLevelsIgnoreLaterFields: a leader of an earlier release copies the fields that it does not know
// from a request into the log, and its replicas ignore them. This build must do the same at that level,
// whatever these fields hold. The test finds fields that are added later by itself.
func TestLevelsIgnoreLaterFields(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Run("level 1", func(t *testing.T) { testIgnoresLaterFields(t, 1, allSamples()) })
	t.Run("level 1 under a leader that knows level 2", func(t *testing.T) { testIgnoresLaterFields(t, 2, samplesAt(1, sampleLevel2())) })
	later := [][]*record.Command{
		sampleLevel2(), sampleLevel3(), sampleLevel4(), sampleLevel5(), sampleLevel6(), sampleLevel7(), sampleLevel8(), sampleLevel9(),
		sampleLevel10(),
	}
	for level := uint32(2); level < state.FeatureLevel; level++ {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { testIgnoresLaterFields(t, level, samplesAt(level, later[:level-1]...)) })
	}
}

// testIgnoresLaterFields adds fields that the release of a level does not know to the samples.
func testIgnoresLaterFields(t *testing.T, level uint32, samples []*record.Command) {
	released := readReleasedFields(t, level)
	plain := newMachine(t)
	var results []proto.Message
	var digests [][]byte
	for _, c := range samples {
		results = append(results, plain.applyOne(c))
		digests = append(digests, digestOf(t, plain.table))
	}
	// unknown adds each number that the release lacks, with extra added to its tag.
	unknown := func(kind protowire.Type, extra uint64, value string) func(protoreflect.Message) {
		return func(m protoreflect.Message) {
			if name := m.Descriptor().Name(); name == "Command" || name == "Actor" { // no request can add to them
				return
			}
			var raw []byte
			for n := protowire.Number(1); n < 600; n++ {
				if !released.has(m, n) {
					raw = append(protowire.AppendVarint(raw, protowire.EncodeTag(n, kind)+extra), value...)
				}
			}
			m.SetUnknown(raw)
		}
	}
	for name, add := range map[string]func(protoreflect.Message){
		"a varint":                         unknown(protowire.VarintType, 0, "\x01"),
		"4 bytes":                          unknown(protowire.Fixed32Type, 0, "1234"),
		"8 bytes":                          unknown(protowire.Fixed64Type, 0, "12345678"),
		"an empty message":                 unknown(protowire.BytesType, 0, "\x00"),
		"a malformed message":              unknown(protowire.BytesType, 0, "\x01\xff"),
		"a group that ends as another one": unknown(protowire.StartGroupType, 0, "\x08\x01\x0c"),
		"a number of more than 32 bits":    unknown(protowire.BytesType, 1<<35, "\x01\xff"),
		"what a newer client or leader sends": func(m protoreflect.Message) {
			for i := range m.Descriptor().Fields().Len() {
				if f := m.Descriptor().Fields().Get(i); !released.has(m, f.Number()) && f.ContainingOneof() == nil {
					fillField(m, f, 3)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			for i, c := range samples {
				c = proto.CloneOf(c)
				released.visit(c.ProtoReflect(), add)
				if got := m.applyOne(c); !proto.Equal(got, results[i]) {
					t.Fatalf("%s answered %v, not %v", state.CommandName(c), got, results[i])
				}
				if !bytes.Equal(digestOf(t, m.table), digests[i]) {
					t.Fatalf("%s has changed other rows", state.CommandName(c))
				}
			}
		})
	}
}

// TestLevelsDecodeReleasedFields: of a command with every field set, exactly the fields of the level's
// release remain. A command of a later level remains, so that its refusal can name the level. To open
// a new level, list the fields of the last one in testdata/golden and in package record.
func TestLevelsDecodeReleasedFields(t *testing.T) {
	for level := uint32(1); level < state.FeatureLevel; level++ {
		testDecodesReleasedFields(t, level)
	}
}

func testDecodesReleasedFields(t *testing.T, level uint32) {
	bodies := (&record.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range bodies.Len() {
		want := &record.Command{NowUnixMs: 1, LedMs: 2}
		fillField(want.ProtoReflect(), bodies.Get(i), 5)
		released := readReleasedFields(t, level)
		for later := level + 1; later < state.FeatureLevel && !released.has(want.ProtoReflect(), bodies.Get(i).Number()); later++ {
			released = readReleasedFields(t, later)
		}
		var got record.Entry
		if err := got.UnmarshalAtLevel(encodeEntry(t, want), level); err != nil {
			t.Fatal(err)
		}
		released.visit(want.ProtoReflect(), func(m protoreflect.Message) {
			for _, n := range released.of(m) {
				if m.Descriptor().Fields().ByNumber(n) == nil {
					t.Errorf("%s has lost field %d", m.Descriptor().Name(), n)
				}
			}
			m.Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
				if m.Interface() != want && !released.has(m, f.Number()) {
					m.Clear(f)
				}
				return true
			})
		})
		if !proto.Equal(got.Commands[0], want) {
			t.Errorf("level %d decoded\n%v\nnot\n%v", level, got.Commands[0], want)
		}
	}
}

// TestLevelRisesInEntry: each command of an entry is decoded for the level at which it runs.
func TestLevelRisesInEntry(t *testing.T) {
	move := func(m *machine) *record.Command {
		from := m.mustApply(commitCommand(inlineRequest("from", 1)))
		q := inlineRequest("to", 1)
		q.Removes = &pb.ObjectVersion{Bucket: q.Bucket, Name: "from", Version: from.Version}
		return commitCommand(q)
	}
	malformed := func(*machine) *record.Command {
		q := inlineRequest("name", 1)
		q.ProtoReflect().SetUnknown([]byte("\x7a\x01\xff")) // labels
		return commitCommand(q)
	}
	for _, c := range []struct {
		what    string
		command func(*machine) *record.Command
		// The answers before the rise, behind it in the same entry, and in the next entry.
		want []protocol.Kind
	}{
		{"a field of level 2", move, []protocol.Kind{protocol.Unsupported, 0, protocol.Changed}},
		{"a malformed field", malformed, []protocol.Kind{0, 0, protocol.Unsupported}},
	} {
		m := newMachine(t)
		m.bootstrapAt(1, 0)
		command := c.command(m)
		raise, err := state.PlanLevelRaise(m.table, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []protocol.Kind
		for _, r := range append(m.apply(command, raise, command), m.applyOne(command)) {
			got = append(got, protocol.Kind(r.Kind))
		}
		if want := slices.Insert(c.want, 1, 0); !slices.Equal(got, want) || m.Level() != state.FeatureLevel {
			t.Errorf("%s: answered %v, not %v; level %d", c.what, got, want, m.Level())
		}
	}
}
