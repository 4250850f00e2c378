//go:build scenarios

package sts

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newBucket creates a bucket with a trash, and returns the version at which that begins.
func (w *world) newBucket(name, owner string) client.Version {
	w.Helper()
	_, err := w.cluster.Client().CreateBucket(w.Context(), name, client.BucketChange{TrashKeep: new(time.Hour), Owner: &owner})
	w.noError(err)
	past, err := w.cluster.Client().Past(w.Context(), name)
	w.noError(err)
	return past.Horizon
}

// undo runs an undo to its end.
func (w *world) undo(c *client.Client, bucket string, since client.Version, who ...string) (client.PrefixJob, error) {
	id, err := c.UndoPrefix(w.Context(), bucket, "", since, client.Undo{Who: who})
	if err != nil {
		return client.PrefixJob{}, err
	}
	return c.WaitPrefix(w.Context(), id, nil)
}

func (w *world) expectNames(bucket string, want ...string) {
	w.Helper()
	var got []string
	for e, err := range w.cluster.Client().List(w.Context(), bucket) {
		w.noError(err)
		got = append(got, e.Name)
	}
	if !slices.Equal(got, want) {
		w.Fatalf("%s has %q, want %q", bucket, got, want)
	}
}

func (w *world) putWith(c *client.Client, bucket, name string) {
	w.Helper()
	_, err := c.Put(w.Context(), bucket, name, strings.NewReader(name))
	w.noError(err)
}

// sendPresigned uses a presigned URL with Signature Version 2.
func (w *world) sendPresigned(c credentials, method, path string) response {
	expires := fmt.Sprint(time.Now().Add(time.Hour).Unix())
	mac := hmac.New(sha1.New, []byte(c.Secret))
	fmt.Fprintf(mac, "%s\n\n\n%s\n%s", method, expires, path)
	query := url.Values{"AWSAccessKeyId": {c.ID}, "Expires": {expires}, "Signature": {base64.StdEncoding.EncodeToString(mac.Sum(nil))}}
	return w.send(w.request(method, path+"?"+query.Encode(), ""))
}

// Each way of writing adds one name. The undo of its sender must remove that name, and no other.
func TestUndoKnowsEveryWayOfWriting(t *testing.T) {
	w := newWorld(t, 1)
	since, operator := w.newBucket("shared", protocol.DefaultOwner), w.cluster.Client()
	laptop := w.newKey(&pb.KeyCreateRequest{Name: "laptop", Grants: w.grants("all:shared")})
	_, ann := w.newUser("ann", "all:shared")
	_, bob := w.newUser("bob")
	w.newRole("ci", `"Action":"sts:AssumeRole","Principal":{"AWS":["`+arn("user/ann")+`","`+arn("user/bob")+`"]}`, "all:shared")
	assume := func(c credentials) credentials {
		return w.session(w.sts(c, "AssumeRole", "RoleArn", arn("role/ci"), "RoleSessionName", "build"))
	}
	_, issuer := w.newProvider("cluster")
	w.newRole("pod", trustingSubject(issuer, "web"), "all:shared")
	session := w.session(w.sts(laptop, "GetSessionToken"))
	for name, c := range map[string]credentials{
		"laptop-s3": laptop, "laptop-session": session,
		"ann-key": ann, "ann-other-key": w.newKey(&pb.KeyCreateRequest{User: "ann"}), "ann-role": assume(ann), "bob-role": assume(bob),
		"pod": w.session(w.webIdentity("pod", issuer.Token(oidctest.Claims{"sub": "web", "aud": "ashlar"}))),
	} {
		w.expect(name, w.s3(c, "PUT", "/shared/"+name), "ok")
	}
	w.expect("a presigned URL", w.sendPresigned(laptop, "PUT", "/shared/laptop-url"), "ok")
	w.putWith(w.connect(session), "shared", "laptop-sdk")
	w.putWith(operator, "shared", "kept/1")
	w.putWith(operator, "shared", "old/1")
	sdk := w.connect(laptop)
	job, err := sdk.MovePrefix(t.Context(), "shared", "old/", "shared", "laptop-job/")
	w.noError(err)
	_, err = sdk.WaitPrefix(t.Context(), job, nil)
	w.noError(err)
	w.expect("a presigned delete", w.sendPresigned(laptop, "DELETE", "/shared/kept/1"), "ok")
	w.noError(w.admin.RevokeKey(t.Context(), laptop.ID))

	o, err := operator.Stat(t.Context(), "shared", "ann-role", client.WithSenders())
	w.noError(err)
	for _, want := range []string{ann.ID, "user/ann", "role/ci"} {
		if !strings.Contains(o.By.String(), want) {
			t.Errorf("the sender of a role's session is %q, without %s", o.By, want)
		}
	}
	for _, step := range []struct{ who, left string }{
		{"laptop", "ann-key ann-other-key ann-role bob-role kept/1 old/1 pod"},
		{"user/ann", "bob-role kept/1 old/1 pod"},
		{"role/ci", "kept/1 old/1 pod"},
		{"role/pod", "kept/1 old/1"},
	} {
		_, err := w.undo(operator, "shared", since, step.who)
		w.noError(err)
		w.expectNames("shared", strings.Fields(step.left)...)
	}
}

// An upload counts for the key that completes it, and a copy for the key that asks for it.
func TestUndoOfUploadsCopiesAndBatchDeletesThroughS3(t *testing.T) {
	w := newWorld(t, 1)
	since := w.newBucket("shared", protocol.DefaultOwner)
	laptop := w.newKey(&pb.KeyCreateRequest{Name: "laptop", Grants: w.grants("all:shared")})
	desk := w.newKey(&pb.KeyCreateRequest{Name: "desk", Grants: w.grants("all:shared")})
	send := func(c credentials, method, target, body string, header http.Header) response {
		r := w.request(method, target, body)
		maps.Copy(r.Header, header)
		c.sign(r, "s3", body, time.Now())
		answer := w.send(r)
		w.expect(method+" "+target, answer, "ok")
		return answer
	}
	const content = "content"
	upload := func(name string, begins, completes credentials) {
		id := send(begins, "POST", "/shared/"+name+"?uploads", "", nil).element("UploadId")
		target := "/shared/" + name + "?uploadId=" + url.QueryEscape(id)
		send(begins, "PUT", target+"&partNumber=1", content, nil)
		const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"%x"</ETag></Part></CompleteMultipartUpload>`
		send(completes, "POST", target, fmt.Sprintf(parts, md5.Sum([]byte(content))), nil)
	}
	upload("desk-completes", laptop, desk)
	upload("laptop-completes", desk, laptop)
	send(desk, "PUT", "/shared/desk-copies", "", http.Header{"X-Amz-Copy-Source": {"/shared/laptop-completes"}})
	send(laptop, "PUT", "/shared/laptop-copies", "", http.Header{"X-Amz-Copy-Source": {"/shared/desk-completes"}})
	const batch = `<Delete><Object><Key>desk-completes</Key></Object><Object><Key>desk-copies</Key></Object></Delete>`
	sum := md5.Sum([]byte(batch))
	send(laptop, "POST", "/shared?delete", batch, http.Header{"Content-Md5": {base64.StdEncoding.EncodeToString(sum[:])}})
	w.expectNames("shared", "laptop-completes", "laptop-copies")

	_, err := w.undo(w.cluster.Client(), "shared", since, "laptop")
	w.noError(err)
	w.expectNames("shared", "desk-completes", "desk-copies")
}

func TestWhoMaySeeSendersAndUndo(t *testing.T) {
	w := newWorld(t, 1)
	connect := func(name, owner, allow string) (credentials, *client.Client) {
		key := w.newKey(&pb.KeyCreateRequest{Name: name, Owner: owner, Grants: w.grants(allow)})
		return key, w.connect(key)
	}
	_, owner := connect("owner", "acme", "all,history,configure:*")
	_, writer := connect("writer", "acme", "all:*")
	_, historian := connect("historian", "acme", "all,history:*")
	_, configurer := connect("configurer", "acme", "list,read,history,configure:*")
	guestKey, guest := connect("secret-name", "other", "all,history,configure:shared")
	since := w.newBucket("shared", "acme")
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::%s:root"},"Action":"s3:*",`+
		`"Resource":["arn:aws:s3:::shared","arn:aws:s3:::shared/*"]}]}`, access.AccountOf("other"))
	w.noError(owner.SetBucketPolicy(t.Context(), "shared", policy))
	w.putWith(writer, "shared", "own")
	w.putWith(writer, "shared", "own")
	w.putWith(guest, "shared", "foreign")

	readSenders := func(c *client.Client, opts ...client.Option) (all []string) {
		o, err := c.Stat(t.Context(), "shared", "own", opts...)
		w.noError(err)
		all = append(all, o.By.String())
		for e, err := range c.ListVersions(t.Context(), "shared", opts...) {
			w.noError(err)
			all = append(all, e.By.String())
		}
		for d, err := range c.ListDeleted(t.Context(), "shared", opts...) {
			w.noError(err)
			all = append(all, d.EndedBy.String())
		}
		return all
	}
	const own = "writer of acme"
	hidden := []string{"", "", "", ""}
	for name, c := range map[string]struct {
		got, want []string
	}{
		"an operator":         {readSenders(w.cluster.Client(), client.WithSenders()), []string{own, "secret-name of other", own, own}},
		"the owner":           {readSenders(owner, client.WithSenders()), []string{own, guestKey.ID, own, own}},
		"without the option":  {readSenders(owner), hidden},
		"without configure":   {readSenders(historian, client.WithSenders()), hidden},
		"another owner's key": {readSenders(guest, client.WithSenders()), hidden},
	} {
		if !slices.Equal(c.got, c.want) {
			t.Errorf("%s sees %q, want %q", name, c.got, c.want)
		}
	}

	// No route may tell those who see no senders whether one exists.
	at := pbversion.To(since)
	preview := func(c *client.Client, path, who string) (*pb.RestorePreviewAnswer, error) {
		page := &pb.RestorePreviewAnswer{}
		return page, c.Ask(t.Context(), path, &pb.RestorePreviewRequest{Bucket: "shared", At: at, Who: []string{who}, AnyOwner: true}, page)
	}
	for name, c := range map[string]*client.Client{"writer": writer, "historian": historian, "guest": guest} {
		for _, who := range []string{"writer", "nobody"} {
			_, errOwnPath := preview(c, protocol.PathUndoPreview, who)
			_, errOldPath := preview(c, protocol.PathRestorePreview, who)
			q := &pb.CopyPastRequest{Bucket: "shared", ToBucket: "shared", At: at, Restore: &pb.Restore{Who: []string{who}}}
			errStart := c.Ask(t.Context(), protocol.PathUndo, q, &pb.CopyPrefixAnswer{})
			_, errCheck := w.undo(c, "shared", since, who)
			for i, err := range []error{errOwnPath, errOldPath, errStart, errCheck} {
				if !errors.Is(err, client.ErrUnauthorized) {
					t.Errorf("request %d of %s about %s: %v", i, name, who, err)
				}
			}
		}
	}
	_, err := preview(configurer, protocol.PathUndoPreview, "writer")
	w.noError(err)
	if _, err := w.undo(configurer, "shared", since, "writer"); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("an undo without write and delete: %v", err)
	}
	if _, err := w.undo(owner, "shared", since); !errors.Is(err, client.ErrInvalidArgument) {
		t.Errorf("an undo without a sender: %v", err)
	}
	if _, err := preview(owner, protocol.PathUndoPreview, "secret-name"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the owner asks for the name of a foreign key: %v", err)
	}
	page, err := preview(owner, protocol.PathUndoPreview, guestKey.ID)
	w.noError(err)
	w.expectNames("shared", "foreign", "own")

	_, err = w.undo(w.cluster.Client(), "shared", since, "secret-name")
	w.noError(err)
	w.expectNames("shared", "own")
	listJobs := func(c *client.Client) *pb.PrefixListAnswer {
		jobs := &pb.PrefixListAnswer{}
		w.noError(c.Ask(t.Context(), protocol.PathPrefixList, &pb.PrefixListRequest{Ended: true, Copies: true}, jobs))
		return jobs
	}
	if seen := fmt.Sprint(page, listJobs(owner)); strings.Contains(seen, "secret-name") || strings.Count(seen, guestKey.ID) != 2 {
		t.Errorf("the owner sees %s", seen)
	}
	if jobs := listJobs(historian); len(jobs.Jobs) > 0 {
		t.Errorf("a key without configure sees %s", jobs)
	}
	_, err = w.undo(owner, "shared", since, "writer")
	w.noError(err)
	w.expectNames("shared")
}
