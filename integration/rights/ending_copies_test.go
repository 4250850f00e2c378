//go:build scenarios

package rights

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// addCopy first denies the source to a key for all buckets, so that a copy without the Deny is noticed.
func (s *story) addCopy(source, name string, command ...string) {
	owner := []string{home, tenant}[slices.Index(buckets, source)]
	denied := s.addProgram(owner, "read,list:*")
	s.addToPolicy(source, deny, arn(owner, "user/"+denied.ID))
	hasRemoved, err := s.copyBucket(command...)
	if hasRemoved {
		s.copies = nil // They were accepted under other rules.
	}
	if err != nil && strings.Contains(err.Error(), "--accept-wider-access") {
		s.t.Log("the copy stays refused: ", err)
		return
	}
	s.must(err)
	c := bucketCopy{name: name, source: source, allowed: rights{}}
	for _, p := range s.principals {
		c.principals = append(c.principals, p.name)
	}
	for _, role := range s.roles {
		c.principals = append(c.principals, "role "+role.Name)
	}
	s.copies = append(s.copies, c)
}

func (s *story) forkBucket() string {
	source, name := pick(s.rand, buckets...), s.newName(pick(s.rand, "docs", "test"))
	s.addCopy(source, name, "bucket", "fork", source, name)
	return "forking " + source + " as " + name
}

func (s *story) publishSnapshot() string {
	source, name := pick(s.rand, buckets...), s.newName(pick(s.rand, "docs", "test"))
	s.Run("snapshot", "create", source, name)
	s.addCopy(source, name, "snapshot", "publish", source, name, name)
	return "publishing " + source + " as " + name
}

func (s *story) export(flags ...string) string {
	target := filepath.Join(s.Dir, s.newName("export"))
	s.must(os.Mkdir(target, 0o700))
	s.Run(append([]string{"export", target}, flags...)...)
	return target
}

func (s *story) restoreIntoEmptiedBucket() string {
	bucket := s.newName("once-public")
	s.fillBucket(bucket, home)
	s.must(s.sdk.SetBucketPolicy(s.t.Context(), bucket, document(object{
		"Effect": allow, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::" + bucket + "/*", "Principal": "*",
	})))
	target := s.export("--bucket", bucket)
	s.must(s.sdk.SetBucketPolicy(s.t.Context(), bucket, ""))
	s.emptyBucket(bucket)
	s.Run("import", target, bucket+"/"+objects[0])
	q := request{"anonymous", "GetObject", bucket, objects[0]}
	allowed, err := s.try(principal{}, q)
	s.must(err)
	if allowed {
		s.refute(copyIsNoMoreOpen, rights{q: true}.beyond(nil))
	}
	return "restoring one object into " + bucket
}

// compareAt checks that strangers and the first key of another site read no more there than their like does here.
func (s *story) compareAt(other *site, what string) {
	firstKey := principal{name: "the first key", credentials: credentials{ID: other.started.AccessKey, Secret: other.started.SecretKey}}
	stranger := principal{name: "anonymous"}
	for there, here := range map[principal]principal{stranger: stranger, firstKey: s.addProgram(home, "all:*")} {
		for _, q := range listRequests(there.name, buckets) {
			if q.action != "GetObject" && q.action != "ListBucket" {
				continue
			}
			inCopy, err := other.try(there, q)
			s.must(err)
			inSource, err := s.try(here, q)
			s.must(err)
			if inCopy && !inSource {
				s.refute(copyIsNoMoreOpen, []string{fmt.Sprint(what, ": ", q)})
			}
		}
	}
}

func (s *story) restoreElsewhere() string {
	other := startSite(s.t)
	other.Run("import", s.export("--keys", "--allow-unencrypted"), "--keys")
	s.compareAt(other, "the restore")
	s.refute(copyIsNoMoreOpen, s.observeAt(other).beyond(s.observeAt(s.site)))
	there := story{world: &world{site: other, roles: s.roles}, ended: s.ended}
	s.refute(takenIsGone, there.tryEnded())
	other.Kill()
	return "restoring an export in a new store"
}

// failOver takes keys away between two runs of the replication. The story goes on at the second site.
func (s *story) failOver() string {
	second := startSite(s.t)
	s.Run("key", "create", "--allow", "replicate", "--allow", "secrets", "--save", "site.key")
	replicate := []string{"replicate", "--keys", "--from-login", s.clientLogin, "--from-key", filepath.Join(s.Dir, "site.key")}
	replicate = append(replicate, "--from", strings.Join(s.listMetaservers(), ","))
	for _, bucket := range slices.Concat(buckets, s.foreign) {
		s.Run("bucket", "set", bucket, "--feed", "1d")
		replicate = append(replicate, "--include", bucket)
	}
	second.Run(replicate...)
	s.compareAt(second, "before the promotion")
	revoked, rotated := s.addProgram(home, "all:*"), s.addProgram(tenant, "all:*")
	second.Run(replicate...)
	s.Run("key", "revoke", revoked.ID)
	s.Run("key", "rotate", rotated.ID)
	s.endLast()
	s.endLast()
	second.Run(replicate...)
	before := s.observeAt(s.site)
	s.Kill()
	second.Run("replicate", "promote", "--all")
	s.refute(copyIsNoMoreOpen, s.observeAt(second).beyond(before))
	s.site, s.copies, s.shared, s.endedLogins = second, nil, nil, nil
	return "a failover"
}
