package state_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// scenario runs the lines of one file. Blocks are named by letters, nodes by numbers,
// sessions and uploads by words. A block has 100 bytes, 60 of them after compression.
type scenario struct {
	m *machine
	// blocks are the names used so far. They are needed to print a hash as a name.
	blocks []string
	// held are the commands of one entry, collected between the lines `entry` and `apply`.
	held     []*record.Command
	gather   bool
	starts   uint32
	lastMark *record.DigestResult
	// now is the proposer's wall clock.
	now int64
	// led is for how many milliseconds the proposer has led.
	led, term uint64
	// request is the request id of all later commands.
	request string
	saved   []state.Mutation
	// byKey is the id of the key that all later commands come with, and checked the version at
	// which it was found valid.
	byKey   string
	checked *pb.Version
	// from and certificate say who sends all later commands.
	from        []byte
	certificate string
	authority   []byte
	// forKey is the id of the key for whose holder they are sent.
	forKey string
	// storedSize replaces the 60 bytes for the blocks of later lines.
	storedSize uint32
	// open opens the machine again; nil means state.Open.
	open func(state.Table) (*state.Machine, error)
}

func (s *scenario) runLine(line string) string {
	verb, a := parseLine(s.m.tb, line)
	var out string
	if build, isCommand := s.commandVerbs()[verb]; isCommand {
		out = s.runCommand(build(a))
	} else if build, isWork := s.reclamationVerbs()[verb]; isWork {
		out = s.runCommand(build(a))
	} else if build, isTrash := s.trashVerbs()[verb]; isTrash {
		out = s.runCommand(build(a))
	} else if read, isRead := s.trashReadVerbs()[verb]; isRead {
		out = read(a)
	} else if build, isVersion := s.versionVerbs()[verb]; isVersion {
		out = s.runCommand(build(a))
	} else if build, isPast := s.pastVerbs()[verb]; isPast {
		out = s.runCommand(build(a))
	} else if verb == "versions" {
		out = s.printVersions(a)
	} else if build, isLock := s.lockVerbs()[verb]; isLock {
		out = s.runCommand(build(a))
	} else if verb == "import-object" {
		out = s.runCommand(s.buildImport(a))
	} else if verb == "locks" {
		out = s.printLocks(a)
	} else if build, isAccess := s.accessVerbs()[verb]; isAccess {
		out = s.runCommand(build(a))
	} else if build, isBulk := s.prefixVerbs()[verb]; isBulk {
		out = s.runCommand(build(a))
	} else if build, isPlacement := s.placementVerbs()[verb]; isPlacement {
		out = s.runCommand(build(a))
	} else if read, isRead := s.placementReadVerbs()[verb]; isRead {
		out = read(a)
	} else if build, isLifecycle := s.lifecycleVerbs()[verb]; isLifecycle {
		out = s.runCommand(build(a))
	} else if run, isWebhook := s.webhookVerbs()[verb]; isWebhook {
		out = run(a)
	} else if run, isStripe := s.stripeVerbs()[verb]; isStripe {
		out = run(a)
	} else if run, isFeed := s.feedVerbs()[verb]; isFeed {
		out = run(a)
	} else if build, isToken := s.tokenVerbs()[verb]; isToken {
		out = s.runCommand(build(a))
	} else if verb == "labelled" {
		out = s.runCommand(buildLabelled(a))
	} else if verb == "search" {
		out = s.printSearch(a)
	} else if verb == "authorities" {
		out = s.listAuthorities()
	} else if verb == "tokens" {
		out = s.listTokens()
	} else if build, isKey := s.keyVerbs()[verb]; isKey {
		out = s.runCommand(build(a))
	} else if read, isRead := s.keyReadVerbs()[verb]; isRead {
		out = read(a)
	} else if read, isRead := s.readVerbs()[verb]; isRead {
		out = read(a)
	} else {
		s.m.tb.Fatalf("no verb %s", verb)
	}
	a.requireAllUsed()
	return out
}

func (s *scenario) runCommand(c *record.Command) string {
	c.NowUnixMs, c.Request = s.now, s.request
	c.LedMs, c.LedTerm = s.led, s.term
	c.ByKey, c.KeyChecked, c.From, c.ByCertificate, c.ForKey = s.byKey, s.checked, s.from, s.certificate, s.forKey
	if state.GivesAccess(c) {
		c.ByAuthority = s.authority
	}
	if s.gather {
		s.held = append(s.held, c)
		return ""
	}
	return s.printResult(s.m.applyOne(c))
}

// commandVerbs returns, by the first word of a line, functions that make a log command from
// it.
func (s *scenario) commandVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"bootstrap": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{Cluster: idOf(a.text("cluster")), Settings: settingsOf(a)}}}
		},
		"settings": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: settingsOf(a), IfVersion: s.versionArgument(a, "if")}}}
		},
		"register": s.buildRegister,
		"session":  func(a *arguments) *record.Command { return openSessionCommand(a.word(0)) },
		"close": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{Session: idOf(a.word(0))}}}
		},
		"expire": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{Session: idOf(a.word(0)), Expire: true, IfHighest: a.number("highest", 0), IfUses: a.number("uses", 0)}}}
		},
		"commit": s.buildCommit,
		"delete": s.buildDelete,
		"create": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: s.parseCall(a), Upload: idOf(a.word(0)), Bucket: parseBucket(a)}}}
		},
		"append": func(a *arguments) *record.Command {
			names := a.list("blocks")
			return &record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
				Call: s.parseCall(a), Upload: idOf(a.word(0)), Page: uint32(a.number("page", 0)), Blocks: s.blocksNamed(names), Claims: s.parseClaims(a, names),
			}}}
		},
		"copypage": s.buildCopyPage,
		"abort": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_AbortUpload{AbortUpload: &pb.UploadAbortRequest{Call: s.parseCall(a), Upload: idOf(a.word(0))}}}
		},
		"unreference": func(a *arguments) *record.Command {
			step := &record.UnreferenceStep{Job: s.versionArgument(a, "job"), Cursor: a.number("cursor", 0), Count: uint32(a.number("count", 1000))}
			return &record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}}
		},
		"copied": func(a *arguments) *record.Command {
			names := a.list("blocks")
			return &record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: s.blocksNamed(names), Claims: s.parseClaims(a, names)}}}
		},
		"member": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
				Id: a.word(0), ClientAddress: a.text("client"), RaftAddress: "raft", AdminAddress: "admin", FeatureLevel: uint32(a.number("feature", 0)),
			}}}}
		},
		"forget": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_RemoveMetaMember{RemoveMetaMember: &record.RemoveMetaMember{Id: a.word(0)}}}
		},
		"mark": func(*arguments) *record.Command {
			return &record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}}
		},
		"compare": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CompareDigest{CompareDigest: &record.CompareDigest{Mark: s.versionArgument(a, "mark"), Digest: s.lastMark.GetDigest()}}}
		},
	}
}

func settingsOf(a *arguments) *record.Settings {
	return &record.Settings{
		Redundancy: uint32(a.number("redundancy", 3)), Quorum: uint32(a.number("quorum", 2)), FeatureLevel: uint32(a.number("feature", 0)),
		GraceMs: a.number("grace", 0), PausedClasses: uint32(a.number("paused", 0)), AuditKeepRows: uint32(a.number("audit", 0)),
		DownAfterMs: a.number("down", 0),
	}
}

// buildRegister reads the node's name, zone=, and disks=NAME:ACKS,... Every line is a new
// start of the node, unless start= names one.
func (s *scenario) buildRegister(a *arguments) *record.Command {
	name := a.word(0)
	s.starts++
	q := &pb.RegisterRequest{Identity: idOf(name), Address: name + ":1", Zone: a.text("zone"), Start: numberedID("start", s.starts)}
	if start, named := a.get("start"); named {
		q.Start = idOf(start)
	}
	if _, said := a.get("seen"); said {
		q.HighestSeen = s.versionArgument(a, "seen")
	}
	for _, d := range a.list("disks") {
		disk, acks, _ := strings.Cut(d, ":")
		n, _ := strconv.ParseUint(acks, 10, 64)
		q.Disks = append(q.Disks, &pb.DiskInfo{Disk: idOf(name + disk), Acks: n, CapacityBytes: 1000})
	}
	return &record.Command{Body: &record.Command_Register{Register: q}}
}

func (s *scenario) buildCommit(a *arguments) *record.Command {
	names := a.list("blocks")
	q := &pb.CommitRequest{
		Call: s.parseCall(a), Bucket: parseBucket(a), Name: a.word(0), Precondition: s.parsePrecondition(a),
		Inline: []byte(a.text("inline")), Claims: s.parseClaims(a, names),
	}
	if len(names) > 0 {
		q.Blocks = s.blocksNamed(names)
	}
	if upload, ok := a.get("upload"); ok {
		q.Upload = idOf(upload)
	}
	if removes, ok := a.get("removes"); ok {
		name, version, _ := strings.Cut(removes, "@")
		q.Removes = &pb.ObjectVersion{Bucket: q.Bucket, Name: name}
		if version != "" {
			q.Removes.Version = versionPB(s.parseVersion(version))
		}
	}
	q.Size = a.number("size", uint64(len(q.Inline)+100*len(names)))
	return commitCommand(q)
}

func parseBucket(a *arguments) string {
	if bucket, ok := a.get("bucket"); ok {
		return bucket
	}
	return "photos"
}

func (s *scenario) buildDelete(a *arguments) *record.Command {
	q := &pb.DeleteRequest{Call: s.parseCall(a), Bucket: parseBucket(a)}
	for _, name := range a.words {
		q.Items = append(q.Items, &pb.DeleteItem{Name: name, Precondition: s.parsePrecondition(a)})
	}
	return &record.Command{Body: &record.Command_Delete{Delete: q}}
}

// parsePrecondition reads if=absent or if=VERSION.
func (s *scenario) parsePrecondition(a *arguments) *pb.Precondition {
	switch value, ok := a.get("if"); {
	case !ok:
		return nil
	case value == "absent":
		return &pb.Precondition{Kind: pb.Precondition_IF_ABSENT}
	default:
		return &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: s.versionArgument(a, "if")}
	}
}

// parseCall reads call=SESSION:SEQUENCE or call=SESSION:SEQUENCE:LOWEST. opened=VERSION
// names another opening of the session than the present one. oldest=VERSION is the
// session's oldest upload. idle=yes means that no upload is in progress afterwards.
func (s *scenario) parseCall(a *arguments) *pb.Call {
	value, ok := a.get("call")
	if !ok {
		return nil
	}
	parts := strings.Split(value, ":")
	numbers := []uint64{0, 0}
	for i, p := range parts[1:] {
		numbers[i], _ = strconv.ParseUint(p, 10, 64)
	}
	c := s.m.sessionCall(parts[0], numbers[0], numbers[1])
	if _, named := a.get("opened"); named {
		c.Opened = s.versionArgument(a, "opened")
	}
	if _, reported := a.get("oldest"); reported {
		c.OldestUpload = s.versionArgument(a, "oldest")
	}
	_, c.NoneUploading = a.get("idle")
	return c
}

func (s *scenario) versionArgument(a *arguments, key string) *pb.Version {
	return versionPB(s.parseVersion(a.text(key)))
}

func (s *scenario) parseVersion(text string) protocol.Version {
	v, err := protocol.ParseVersion(text)
	if err != nil {
		s.m.tb.Fatal(err)
	}
	return v
}

func (s *scenario) blocksNamed(names []string) *pb.Blocks {
	for _, name := range names {
		known := false
		for _, b := range s.blocks {
			known = known || b == name
		}
		if !known {
			s.blocks = append(s.blocks, name)
		}
	}
	blocks := blocksOf(names...)
	if s.storedSize > 0 {
		blocks.StoredSizes = slices.Repeat([]uint32{s.storedSize}, len(names))
	}
	return blocks
}

// parseClaims reads claims=A:1,2;B:1@1.4,2/3,4#1:9. In this example nodes 1 and 2 claim A
// at the present version. B is claimed by node 1 at version 1.4, by node 2 in incarnation
// 3, and by node 4 on disk 1 with acknowledgement 9.
func (s *scenario) parseClaims(a *arguments, names []string) []*pb.Claim {
	var out []*pb.Claim
	value, _ := a.get("claims")
	for group := range strings.SplitSeq(value, ";") {
		name, nodes, _ := strings.Cut(group, ":")
		for i, n := range names {
			if n != name {
				continue
			}
			for claim := range strings.SplitSeq(nodes, ",") {
				out = append(out, s.parseClaim(uint32(i), claim))
			}
			break
		}
	}
	return out
}

func (s *scenario) parseClaim(block uint32, text string) *pb.Claim {
	present := s.m.Version()
	c := &pb.Claim{Block: block, Generation: present.Generation, Counter: present.Counter}
	text, disk, hasDisk := strings.Cut(text, "#")
	if hasDisk {
		fmt.Sscanf(disk, "%d:%d", &c.Disk, &c.Ack)
	}
	text, incarnation, hasIncarnation := strings.Cut(text, "/")
	text, version, hasVersion := strings.Cut(text, "@")
	fmt.Sscanf(text, "%d", &c.Node)
	c.Incarnation = s.incarnation(c.Node)
	if hasIncarnation {
		fmt.Sscanf(incarnation, "%d", &c.Incarnation)
	}
	if hasVersion {
		v := s.parseVersion(version)
		c.Generation, c.Counter = v.Generation, v.Counter
	}
	return c
}

func (s *scenario) incarnation(node uint32) uint64 {
	status, err := state.Status(s.m.table)
	if err != nil {
		s.m.tb.Fatal(err)
	}
	for _, n := range status.Nodes {
		if n.Node == node {
			return n.Incarnation
		}
	}
	return 1
}
