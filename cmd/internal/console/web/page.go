package web

import (
	"bytes"
	"cmp"
	"embed"
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

//go:embed templates assets
var files embed.FS

// Page holds the title, navigation and data with which a template is rendered inside the shared HTML layout.
type Page struct {
	// Lead is a sentence below the title.
	Title, Lead string
	// Nav is the part of the navigation that the page belongs to, such as "buckets".
	Nav          string
	Crumbs, Tabs []Link
	// Access marks the title of a bucket that is or may be public.
	Access PublicAccess
	// Data is the value passed to the page's template.
	Data any
}

// Link is a link in the navigation.
type Link struct {
	Text, URL string
	Current   bool
}

// BucketPage returns the page for one tab of a bucket: objects, sizes, trash, snapshots, changes or settings.
func (r *Request) BucketPage(bucket, tab string) Page {
	p := Page{Title: bucket, Nav: "buckets", Crumbs: []Link{{Text: "Buckets", URL: "/buckets"}}}
	for _, text := range []string{"Objects", "Sizes", "Trash", "Snapshots", "Changes", "Settings"} {
		if text == "Changes" && !r.Who.Operator {
			continue
		}
		name := strings.ToLower(text)
		p.Tabs = append(p.Tabs, Link{Text: text, URL: BucketURL(bucket, strings.TrimSuffix("/"+name, "/objects")), Current: name == tab})
	}
	if r.S3.Endpoint != "" {
		p.Lead = "S3 endpoint `" + strings.TrimSuffix(r.S3.Endpoint, "/") + "`"
	}
	if !r.IsRefresh() {
		p.Access = r.ReadPublicAccess(bucket)
	}
	return p
}

// pages has the templates of a section by the names of their files.
type pages map[string]*template.Template

// load parses the templates of a section, and adds its assets.
func (s *Server) load(section Section) (pages, error) {
	if err := s.assets.add(section.Files); err != nil {
		return nil, err
	}
	shared, err := template.New("").Funcs(s.templateFuncs()).Funcs(section.Funcs).ParseFS(files, "templates/*.part.html")
	if err != nil {
		return nil, err
	}
	if parts, _ := fs.Glob(section.Files, "templates/*.part.html"); len(parts) > 0 {
		if _, err := shared.ParseFS(section.Files, parts...); err != nil {
			return nil, err
		}
	}
	names, err := fs.Glob(section.Files, "templates/*.html")
	parsed := pages{}
	for _, name := range names {
		if strings.HasSuffix(name, ".part.html") {
			continue
		}
		if parsed[path.Base(name)], err = template.Must(shared.Clone()).ParseFS(section.Files, name); err != nil {
			break
		}
	}
	return parsed, err
}

// layout is the data passed to the shared HTML layout template.
type layout struct {
	Page
	// Places lists the navigation entries. It is empty if the user has not signed in.
	Places                    []place
	Who                       Identity
	Theme, Toast, Alert, Host string
	// User is the person who has signed in, or the user of the key.
	User string
}

// place is an entry of the navigation.
type place struct {
	Link
	Icon string
}

// Render responds with a template of the route's section.
func (r *Request) Render(file string, p Page) error {
	t := r.pages[file]
	if t == nil {
		return protocol.Errorf(protocol.Internal, "the section has no template %s", file)
	}
	return r.render(http.StatusOK, t, p)
}

func (r *Request) render(status int, t *template.Template, p Page) error {
	l := layout{Page: p, Who: r.Who, Host: r.Host, User: r.Who.User}
	if theme, err := r.Cookie("ashlar-theme"); err == nil {
		l.Theme = theme.Value
	}
	if r.signIn != nil {
		l.Places = listPlaces(r.Who, p.Nav)
		if user, isUser := strings.CutPrefix(r.signIn.holder.Load().GetParent(), "user/"); isUser {
			l.User = cmp.Or(l.User, user)
		}
		if alert := r.signIn.alert.Swap(nil); alert != nil {
			l.Alert = *alert
		}
	}
	if r.signIn != nil && !r.IsRefresh() {
		if toast := r.signIn.toast.Swap(nil); toast != nil {
			l.Toast = *toast
		}
	}
	var text bytes.Buffer
	if err := t.ExecuteTemplate(&text, "layout", l); err != nil {
		return err
	}
	return r.write(status, "text/html; charset=utf-8", r.addShown(text.Bytes()))
}

func listPlaces(who Identity, current string) (places []place) {
	for _, p := range []place{
		{Link{Text: "Overview", URL: "/"}, "overview"},
		{Link{Text: "Buckets", URL: "/buckets"}, "bucket"},
		{Link{Text: "My keys", URL: "/my-keys"}, "key"},
		{Link{Text: "Keys", URL: "/keys"}, "key"},
		{Link{Text: "Users", URL: "/users"}, "user"},
		{Link{Text: "Load", URL: "/load"}, "load"},
		{Link{Text: "Cluster", URL: "/cluster"}, "cluster"},
		{Link{Text: "Audit", URL: "/audit"}, "audit"},
	} {
		isShown := who.Operator || p.URL == "/buckets"
		if p.URL == "/my-keys" {
			isShown = who.User != ""
		}
		if p.Current = strings.EqualFold(p.Text, current); isShown {
			places = append(places, p)
		}
	}
	return places
}
