package web

import (
	"html/template"
	"regexp"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// Addresses have names, and a name can be used again. So each form of a page gets the id of the page's subject, and a
// request with another id than the present one is refused.

// shownField is the field of a form, or the parameter of an upload, that has the id.
const shownField = "shown"

// ErrReplaced refuses a form whose subject is not the one that its page has shown.
var ErrReplaced error = protocol.Errorf(protocol.PreconditionFailed,
	"what this page shows has been deleted or replaced since it was loaded; nothing was changed, so load the page again")

var postingForm = regexp.MustCompile(`<form [^>]*method="post"[^>]*>`)

// checkShown reads the id of the route's subject. It runs before the handler, so a page is never older than its id.
func (r *Request) checkShown(route Route) error {
	findID := route.Subject
	if r.PathValue("bucket") != "" {
		findID = findBucketID
	}
	shown := r.URL.Query().Get(shownField)
	if !route.Stream {
		shown = r.PostFormValue(shownField)
	}
	hasNoUse := route.Stream && shown == ""
	if findID == nil || hasNoUse {
		return nil
	}
	id, err := findID(r)
	// A key for one folder may not read its bucket, and a user can get a limit before it exists. After any other
	// error, a page must not be sent, because its forms would lack the id.
	hasNoID := slices.Contains([]protocol.Kind{protocol.Unauthorized, protocol.NotFound}, protocol.KindOf(err))
	switch {
	case hasNoID && shown == "":
		return nil
	case err != nil:
		return err
	case shown != "" && shown != id:
		return ErrReplaced
	}
	r.shown = id
	return nil
}

func findBucketID(r *Request) (string, error) {
	b, err := r.Client.Bucket(r.Context(), r.PathValue("bucket"))
	return b.Created.String(), err
}

// addShown adds the id of the subject to every form of a rendered page that changes something. Users' text is escaped,
// so it never looks like a form.
func (r *Request) addShown(page []byte) []byte {
	if r.shown == "" {
		return page
	}
	field := `<input type="hidden" name="` + shownField + `" value="` + template.HTMLEscapeString(r.shown) + `">`
	return postingForm.ReplaceAllFunc(page, func(tag []byte) []byte { return []byte(string(tag) + field) })
}
