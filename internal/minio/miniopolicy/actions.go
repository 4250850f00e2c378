package miniopolicy

import (
	"path"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
)

// scope is a set of actions for which MinIO reads the resources and conditions of a statement alike.
type scope int

const (
	ofBucket scope = iota
	// ofTaggedObject is for actions where MinIO reads the object's tags before evaluating the policy, and also treats
	// them as request tags.
	ofTaggedObject
	// ofUpload: MinIO treats the request's tags as the object's.
	ofUpload
	// ofNewTags is for actions where MinIO treats the request's tags as the object's, although the object already has
	// tags.
	ofNewTags
	// ofLegalHold: MinIO evaluates neither tags nor the requested hold status.
	ofLegalHold
	ofOtherObject
	// ofObjectACL: MinIO authorizes these like requests for the policy of the object's bucket.
	ofObjectACL
	scopes
)

func scopeOf(a access.Action) scope {
	switch name := a.String(); {
	case !a.IsOnObject():
		return ofBucket
	case strings.HasSuffix(name, "Acl"):
		return ofObjectACL
	case a == access.PutObject:
		return ofUpload
	case a == access.PutObjectTagging || a == access.PutObjectVersionTagging:
		return ofNewTags
	case a == access.PutObjectLegalHold:
		return ofLegalHold
	case a == access.ReadPast || strings.HasSuffix(name, "Tagging") || slices.Contains(guards[a], "GetObject"):
		return ofTaggedObject
	}
	return ofOtherObject
}

// guards maps an action to the MinIO actions that authorize its requests, unless that is just the action of the same
// name.
var guards = map[access.Action][]string{
	access.GetObject:                  {"GetObject"},
	access.GetObjectVersion:           {"GetObject"},
	access.GetObjectAttributes:        {"GetObject"},
	access.GetObjectVersionAttributes: {"GetObject"},
	access.GetObjectVersionTagging:    {"GetObjectTagging"},
	access.PutObjectVersionTagging:    {"PutObjectTagging"},
	access.DeleteObjectVersionTagging: {"DeleteObjectTagging"},
	access.DeleteObjectVersion:        {"DeleteObject"},
	access.HeadBucket:                 {"ListBucket"},
	access.ListBucketVersions:         {"ListBucket", "ListBucketVersions"},
	access.ListenBucketNotification:   {"ListBucket", "ListenBucketNotification"},
	access.GetBucketCORS:              {"GetBucketCors"},
	access.PutBucketCORS:              {"PutBucketCors"},

	access.GetObjectACL:               {"GetBucketPolicy"},
	access.GetObjectVersionACL:        {"GetBucketPolicy"},
	access.GetBucketACL:               {"GetBucketPolicy"},
	access.GetBucketPublicAccessBlock: {"GetBucketPolicy"},
	access.GetBucketOwnershipControls: {"GetBucketPolicy"},
	access.GetAccelerateConfiguration: {"GetBucketPolicy"},
	access.GetBucketLogging:           {"GetBucketPolicy"},
	access.GetBucketRequestPayment:    {"GetBucketPolicy"},
	access.GetBucketWebsite:           {"GetBucketPolicy"},
	access.PutObjectACL:               {"PutBucketPolicy"},
	access.PutObjectVersionACL:        {"PutBucketPolicy"},
	access.PutBucketACL:               {"PutBucketPolicy"},
	access.PutBucketPublicAccessBlock: {"PutBucketPolicy"},
	access.PutBucketOwnershipControls: {"PutBucketPolicy"},
	access.PutBucketWebsite:           {"PutBucketPolicy"},
	access.DeleteBucketWebsite:        {"PutBucketPolicy"},
}

// vetoes maps an action to additional MinIO actions whose Deny blocks it, but whose Allow is not enough to permit it.
var vetoes = map[access.Action][]string{
	access.GetObjectAttributes:        {"GetObjectAttributes"},
	access.GetObjectVersionAttributes: {"GetObjectAttributes", "GetObjectVersionAttributes"},
	access.DeleteObjectVersion:        {"DeleteObjectVersion"},
	access.PutBucketCORS:              {"DeleteBucketCors"},
	access.CreateSnapshot:             {"PutBucketVersioning"},
}

// ownActions do not exist in MinIO. They are allowed only by an Allow of all actions, but denied by every Deny that
// matches their names.
var ownActions = []access.Action{access.ReadPast, access.ListPast, access.ListSnapshots, access.CreateSnapshot, access.DeleteSnapshot}

// idleNames are MinIO actions that no Ashlar request uses, or whose Allow has no effect in MinIO.
var idleNames = strings.Fields(`DeleteBucketCors ForceDeleteBucket ListenNotification PutObjectFanOut ResetBucketReplicationState RestoreObject
	GetObjectVersionForReplication ReplicateDelete ReplicateObject ReplicateTags`)

// names reports whether the source statement covers a MinIO action, such as GetObject.
func (t *translator) names(action string) bool {
	return slices.ContainsFunc(slices.Concat(t.source.Action, t.source.NotAction), func(pattern string) bool {
		return matchesAction(pattern, action) || pattern == "s3:GetObjectVersion" && action == "GetObject"
	}) == (t.source.NotAction == nil)
}

func matchesAction(pattern, action string) bool {
	matches, _ := path.Match(pattern, "s3:"+action) // no action has the characters that make a pattern malformed
	return matches
}

// findActions returns the Ashlar actions that the source statement covers.
func (t *translator) findActions() (found []access.Action) {
	isAll := slices.Contains(t.source.Action, "s3:*") || slices.Contains(t.source.Action, "*")
	for _, a := range access.Actions() {
		names := guards[a]
		if names == nil && (t.denies() || !slices.Contains(ownActions, a)) {
			names = []string{strings.TrimPrefix(a.String(), "s3:")}
		}
		if isAll || slices.ContainsFunc(names, t.names) || t.denies() && slices.ContainsFunc(vetoes[a], t.names) {
			found = append(found, a)
		}
	}
	if t.denies() {
		return found
	}
	var foreign []string
	for _, pattern := range t.source.Action {
		service, _, _ := strings.Cut(pattern, ":")
		isIdle := func(name string) bool { return matchesAction(pattern, name) }
		switch {
		case service != "s3" && !strings.ContainsAny(service, "*?"):
			foreign = append(foreign, service+":")
		case !strings.ContainsAny(pattern, "*?") && access.FindAction(pattern) == 0 && !slices.ContainsFunc(idleNames, isIdle):
			t.remark(false, "allows %s, which does not exist here", quote(pattern))
		}
	}
	for _, service := range sortedSet(foreign) {
		next := ""
		if service == "admin:" {
			next = "; `ashlar key create --allow admin` makes a key for an operator"
		}
		t.remark(false, "allows %s actions, which do not exist here%s", quote(service), next)
	}
	return found
}

// keepDenyOfSessions translates a Deny of temporary credentials.
func (t *translator) keepDenyOfSessions() {
	const assume = "sts:AssumeRole"
	if !t.denies() || !slices.Contains(t.source.Action, assume) && !slices.Contains(t.source.Action, "sts:*") {
		return
	}
	t.statements = append(t.statements, statement{Sid: t.source.Sid, Effect: deny, Action: texts{assume}, Resource: texts{"*"}})
	if t.source.Condition != nil {
		t.remark(false, "now denies %s without its conditions", assume)
	}
}

// nameActions sets the actions of s to the shortest notation for those of p. The resources of s must be set already.
func (t *translator) nameActions(s *statement, p part) {
	for _, short := range []statement{
		{Action: t.source.Action}, {Action: texts{"s3:*"}}, {NotAction: texts{"s3:*Acl"}}, {NotAction: texts{access.DeleteSnapshot.String()}},
	} {
		s.Action, s.NotAction = short.Action, short.NotAction
		isBeyondS3 := s.NotAction != nil && s.NotResource != nil || slices.ContainsFunc(s.Action, func(a string) bool { return !strings.HasPrefix(a, "s3:") })
		if !isBeyondS3 && isAbout(*s, p) { // beyond S3, the user could assume roles
			return
		}
	}
	s.Action, s.NotAction = nil, nil
	has := func(a access.Action) bool { return slices.Contains(p.actions, a) }
	for _, a := range p.actions {
		isImplied := (a == access.GetObjectAttributes || a == access.GetObjectVersionAttributes) && has(access.GetObject) ||
			(a == access.HeadBucket || a == access.ListenBucketNotification) && has(access.ListBucket)
		// Decide wants an implied action named, as MinIO does.
		if !isImplied || !t.denies() && a != access.HeadBucket && t.names(strings.TrimPrefix(a.String(), "s3:")) {
			s.Action = append(s.Action, a.String())
		}
	}
	slices.Sort(s.Action)
}

// isAbout reports whether s covers exactly the actions of p in Ashlar, among those that can apply to its resources.
func isAbout(s statement, p part) bool {
	policy, err := parseHere(render(s))
	return err == nil && !slices.ContainsFunc(access.Actions(), func(a access.Action) bool {
		applies := s.NotResource != nil || len(p.places) == 0 || slices.ContainsFunc(p.places, func(place string) bool { return mayApply(a, place) })
		return applies && slices.Contains(p.actions, a) != (policy.MayAllow(&access.Principal{}, a) || policy.MayDeny(&access.Principal{}, a))
	})
}

// warnOfStricterDeny warns about requests that bypass a Deny in MinIO, but are denied in Ashlar.
func (t *translator) warnOfStricterDeny(p part) {
	if !t.denies() {
		return
	}
	if slices.Contains(p.actions, access.ListBucketVersions) && t.names("ListBucket") != t.names("ListBucketVersions") {
		t.remark(true, "denies listing versions here; MinIO lists them if either s3:ListBucket or s3:ListBucketVersions is allowed")
	}
	if slices.Contains(p.actions, access.PutObjectTagging) && !t.names("PutObject") {
		t.remark(true, "also denies an upload with tags here, which MinIO accepts")
	}
	isEverywhere := slices.Contains(p.places, "*") && t.source.NotResource == nil
	deniesList := slices.Contains(p.actions, access.ListAllMyBuckets) && (isEverywhere || t.source.NotResource != nil && !slices.Contains(p.places, "*"))
	if deniesList && (!isEverywhere || p.conditions != nil || !t.names("ListBucket") || !t.names("GetBucketLocation")) {
		t.remark(true, "denies the list of buckets here; MinIO still shows those that the user may list")
	}
}
