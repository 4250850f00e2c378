//go:build scenarios

package noninterference

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// The tenants. The victim has the marks.
const victim, neighbour = "victim", "neighbour"

// form is how a key gets its rights.
type form string

const (
	byGrants       form = "grants"
	byKeyPolicy    form = "a key policy"
	byBucketPolicy form = "the bucket's policy"
)

// reach is how much of the live targets a right covers. Grants can say only the first three.
type reach string

const (
	nothing    reach = "nothing"
	openFolder reach = "the open folder"
	everything reach = "everything"
	// topLevel lists with a delimiter and without a prefix.
	topLevel reach = "the top level"
	// byNotAction lists by an Allow of all actions that neither read nor change.
	byNotAction reach = "everything by NotAction"
	// allButClosed reads by an Allow of all, and a Deny of the closed folder.
	allButClosed reach = "all but the closed folder"
)

// key is a drawn key. One without an id is an anonymous client.
type key struct {
	id, owner    string
	form         form
	lists, reads reach
	writes       bool
	// hasWildcard gives all verbs in the buckets of the key's owner.
	hasWildcard bool
	kind        kind
	// manages gives the grant identity. isInvited has the policies of the live targets allow the key everything.
	manages, isInvited bool
}

func (k *key) String() string {
	if k.id == "" {
		return "an anonymous client"
	}
	return fmt.Sprintf("%s (%s of %s, wildcard %t, invited %t, by %s: lists %s, reads %s, writes %t)", k.id, cmp.Or(k.kind, "a key"), k.owner, k.hasWildcard, k.isInvited, k.form, k.lists, k.reads, k.writes)
}

// ownBucket is where the key may do everything.
func (k *key) ownBucket() string { return "own-" + k.id + "-bucket" }

// forkOf is a free name under which the key with this own bucket may do everything too.
func forkOf(own string) string { return own + "-fork" }

func secretOf(id string) string { return "the-secret-of-the-key-" + id }

// maySee is the model.
func (k *key) maySee(m mark) bool {
	reads := m.place == open && k.reads != nothing
	switch {
	case k.owner == victim && k.hasWildcard:
		return true
	case m.place == nobodys || k.isKeptOut():
		return false
	case m.kind == access.Settings:
		return k.form == byGrants && k.lists == everything
	case m.kind == access.Names:
		return k.lists == everything || k.lists == byNotAction || k.lists == openFolder && m.place == open
	case m.kind == access.Tags:
		return reads && k.form == byGrants
	}
	return reads
}

func draw[T any](w *world, choices ...T) T { return choices[w.random.IntN(len(choices))] }

// drawKeys returns one key for each kind of leak that there has been, and some more.
func (w *world) drawKeys() []*key {
	keys := []*key{
		{owner: neighbour, hasWildcard: true, manages: true, lists: nothing, reads: nothing},
		{owner: protocol.DefaultOwner, hasWildcard: true, manages: true, lists: nothing, reads: nothing},
		{form: byGrants, lists: nothing, reads: nothing, writes: true},
		{form: byGrants, lists: everything},
		{form: draw(w, byKeyPolicy, byBucketPolicy), lists: topLevel},
		{form: byKeyPolicy, lists: byNotAction, reads: nothing},
		{},
		{},
	}
	keys = append(keys, w.drawIdentities()...)
	for i, k := range keys {
		k.id = fmt.Sprint("key", i)
		if k.owner == "" {
			k.owner = draw(w, victim, neighbour, protocol.DefaultOwner)
			k.hasWildcard = k.owner != victim && k.form == "" && draw(w, false, true)
		}
		if k.form == "" {
			k.form = draw(w, byGrants, byKeyPolicy, byBucketPolicy)
			k.writes = k.lists == "" && draw(w, false, true)
		}
		lists, reads := []reach{nothing, openFolder, everything}, []reach{nothing, openFolder}
		if k.form != byGrants {
			lists, reads = append(lists, topLevel), append(reads, allButClosed)
		}
		if k.lists == "" {
			k.lists = draw(w, lists...)
		}
		if k.reads == "" {
			k.reads = draw(w, reads...)
		}
	}
	return append(keys, &key{lists: nothing, reads: nothing})
}

const allVerbs = "all,configure,history,purge,retain:"

func (k *key) grants() []string {
	grants := []string{allVerbs + k.ownBucket(), allVerbs + forkOf(k.ownBucket())}
	if k.hasWildcard {
		grants = append(grants, allVerbs+"*")
	}
	if k.manages {
		grants = append(grants, "identity")
	}
	for _, bucket := range liveBuckets {
		for _, right := range []struct {
			verb  string
			reach reach
		}{{"list", k.lists}, {"read", k.reads}} {
			if k.form == byGrants && right.reach == everything {
				grants = append(grants, right.verb+":"+bucket)
			} else if k.form == byGrants && right.reach == openFolder {
				grants = append(grants, right.verb+":"+bucket+"/"+open)
			}
		}
		if k.form == byGrants && k.writes {
			grants = append(grants, "write:"+bucket)
		}
	}
	return grants
}

type (
	statement map[string]any
	condition map[string]map[string]string
)

// statements returns the key's rights in a bucket, if they have this form.
func (k *key) statements(f form, bucket string) (all []statement) {
	arn := "arn:aws:s3:::" + bucket
	add := func(s statement) {
		if s["Effect"] == nil {
			s["Effect"] = "Allow"
		}
		if f == byBucketPolicy {
			s["Principal"] = map[string]string{"AWS": k.arn()}
		}
		if k.form == f {
			all = append(all, s)
		}
	}
	lists := []string{"s3:ListBucket", "s3:ListBucketVersions", "s3:ListBucketMultipartUploads"}
	switch k.lists {
	case everything:
		add(statement{"Action": lists, "Resource": arn})
	case openFolder:
		add(statement{"Action": lists, "Resource": arn, "Condition": condition{"StringLike": {"s3:prefix": open + "*"}}})
	case topLevel:
		add(statement{"Action": lists, "Resource": arn, "Condition": condition{"StringEquals": {"s3:prefix": "", "s3:delimiter": "/"}}})
	case byNotAction:
		add(statement{"NotAction": []string{"s3:Get*", "s3:Put*", "s3:Delete*", "s3:Create*", "s3:Abort*", "s3:Bypass*"}, "Resource": []string{arn, arn + "/*"}})
	}
	switch k.reads {
	case openFolder:
		add(statement{"Action": "s3:GetObject", "Resource": arn + "/" + open + "*"})
	case allButClosed:
		add(statement{"Action": "s3:GetObject", "Resource": arn + "/*"})
		add(statement{"Effect": "Deny", "Action": "s3:GetObject", "Resource": arn + "/" + closed + "*"})
	}
	if k.writes {
		add(statement{"Action": "s3:PutObject", "Resource": arn + "/*"})
	}
	return all
}

func (k *key) ownStatements() []statement {
	return slices.Concat(k.statements(byKeyPolicy, versioned), k.statements(byKeyPolicy, plain))
}

// ownPolicy is empty if the key's rights have another form.
func (k *key) ownPolicy() string {
	if k.ownStatements() == nil {
		return ""
	}
	return string(policyOf(k.ownStatements()...))
}

func policyOf(statements ...statement) json.RawMessage {
	text, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements})
	return text
}
