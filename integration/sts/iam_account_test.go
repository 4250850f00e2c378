//go:build scenarios

package sts

import (
	"encoding/xml"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// account is a world in which one key calls IAM.
type account struct {
	*world
	owner string
	key   credentials
	// served has the actions that have succeeded.
	served *sync.Map
}

func (w *world) newAccount(owner string, allow ...string) *account {
	w.Helper()
	return &account{w, owner, w.newKey(&pb.KeyCreateRequest{Owner: owner, Grants: w.grants(allow...)}), &sync.Map{}}
}

func (a *account) as(key credentials) *account { return &account{a.world, a.owner, key, a.served} }

func (a *account) arn(resource string) string {
	return "arn:aws:iam::" + access.AccountOf(a.owner) + ":" + resource
}

// call sends an action with pairs of names and values.
func (a *account) call(action string, pairs ...string) response {
	body := encode(action, append(slices.Clip(pairs), "Version", "2010-05-08")...)
	r := a.request("POST", "/", body)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	a.key.sign(r, "iam", body, time.Now())
	return a.send(r)
}

func (a *account) must(action string, pairs ...string) response {
	a.Helper()
	r := a.call(action, pairs...)
	if r.outcome() != "ok" {
		a.Fatalf("%s %.200q: %d %s", action, pairs, r.status, r.body)
	}
	a.served.Store(action, true)
	return r
}

func (a *account) refuses(code, action string, pairs ...string) response {
	a.Helper()
	r := a.call(action, pairs...)
	a.expect(action+" "+strings.Join(pairs, " "), r, code)
	return r
}

// texts returns the text of each element whose path ends with this one, as in Users/member/UserName.
func (r response) texts(path string) (found []string) {
	var open []string
	for decoder := xml.NewDecoder(strings.NewReader(r.body)); ; {
		token, err := decoder.Token()
		if err != nil {
			return found
		}
		switch token := token.(type) {
		case xml.StartElement:
			if open = append(open, token.Name.Local); strings.HasSuffix("/"+strings.Join(open, "/"), "/"+path) {
				found = append(found, "")
			}
		case xml.CharData:
			if strings.HasSuffix("/"+strings.Join(open, "/"), "/"+path) {
				found[len(found)-1] += string(token)
			}
		case xml.EndElement:
			open = open[:len(open)-1]
		}
	}
}

func (a *account) has(r response, path string, want ...string) {
	a.Helper()
	if got := r.texts(path); !slices.Equal(got, want) {
		a.Errorf("%s is %q, not %q, in %s", path, got, want, r.body)
	}
}

func (a *account) hasDocument(r response, element, want string) {
	a.Helper()
	// Python reads a plus sign as it is, and Go as a space.
	for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
		if got, err := unescape(r.element(element)); got != want || err != nil {
			a.Errorf("%s is %q (%v), not %q", element, got, err, want)
		}
	}
}

// readPages follows a listing to its end.
func (a *account) readPages(path, size, action string, pairs ...string) (all []string) {
	a.Helper()
	const maxPages = 100
	pairs = append(slices.Clip(pairs), "MaxItems", size)
	for range maxPages {
		r := a.must(action, pairs...)
		if all = append(all, r.texts(path)...); size == "1" && len(r.texts(path)) > 1 {
			a.Errorf("%s: a page of one item has more: %s", action, r.body)
		}
		if r.element("IsTruncated") == "false" {
			return all
		}
		pairs = append(pairs, "Marker", r.element("Marker"))
	}
	a.Fatalf("%s does not end", action)
	return nil
}

// lists demands the same items for each size of a page.
func (a *account) lists(path string, want []string, action string, pairs ...string) {
	a.Helper()
	for _, size := range []string{"1", "2", "5", "1000"} {
		if got := a.readPages(path, size, action, pairs...); !slices.Equal(got, want) {
			a.Errorf("%s %q in pages of %s: %q, not %q", action, pairs, size, got, want)
		}
	}
}

func (a *account) createKey(user string) credentials {
	a.Helper()
	r := a.must("CreateAccessKey", "UserName", user)
	return credentials{ID: r.element("AccessKeyId"), Secret: r.element("SecretAccessKey")}
}

func (a *account) createPolicy(name, document string, pairs ...string) (arn string) {
	a.Helper()
	return a.must("CreatePolicy", append(pairs, "PolicyName", name, "PolicyDocument", document)...).element("Arn")
}

// trustPolicy lets an identity of the account assume a role.
func (a *account) trustPolicy(resource string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"` + a.arn(resource) + `"}}]}`
}

// create makes a User, a Group or a Role.
func (a *account) create(noun, name string, pairs ...string) response {
	a.Helper()
	if noun == "Role" {
		pairs = append(pairs, "AssumeRolePolicyDocument", a.trustPolicy("root"))
	}
	return a.must("Create"+noun, append(pairs, noun+"Name", name)...)
}
