package browse

import (
	"net/url"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

// item is a selected row: an object at the version that was shown, or a folder with all below it.
type item struct {
	Name     string
	IsFolder bool
	Version  client.Version
	// Holds is the folder's content as counted for the confirmation page. HoldsMore means that the count is incomplete.
	Holds     client.Amount
	HoldsMore bool
}

const folderItem = "folder"

// encode escapes the name, because a browser changes the line breaks in a form's fields.
func (it item) encode() string {
	if it.IsFolder {
		return folderItem + ":" + url.QueryEscape(it.Name)
	}
	return it.Version.String() + ":" + url.QueryEscape(it.Name)
}

// Item encodes the selected object or folder as the value of a form field.
func (it item) Item() string { return it.encode() }

func parseItem(text string) (it item, err error) {
	kind, escaped, found := strings.Cut(text, ":")
	if it.Name, err = url.QueryUnescape(escaped); err != nil || !found {
		return it, protocol.Errorf(protocol.InvalidArgument, "the selection is not valid; load the page again")
	}
	if it.IsFolder = kind == folderItem; !it.IsFolder {
		it.Version, err = protocol.ParseVersion(kind)
	}
	return it, err
}

// selection has the rows that a user wants to delete or download.
type selection struct {
	place
	// Prefix is the folder of the page, and Filter its objectsView.Filter.
	Prefix, Filter string
	Items          []item
	HasFolders     bool
}

// Back returns the address of the listing in which the rows were selected.
func (s selection) Back() string {
	filter, _ := url.ParseQuery(s.Filter) // What is not valid is left out.
	pairs := []string{"prefix", s.Prefix}
	for name := range filter {
		pairs = append(pairs, name, filter.Get(name))
	}
	return s.URL("", pairs...)
}

func readSelection(r *web.Request) (s selection, err error) {
	if n := len(r.Form["item"]); n == 0 || n > web.PageRows {
		return s, protocol.Errorf(protocol.InvalidArgument, "select 1 to %d objects or folders", web.PageRows)
	}
	for _, text := range r.Form["item"] {
		it, err := parseItem(text)
		if err != nil {
			return s, err
		}
		s.Items, s.HasFolders = append(s.Items, it), s.HasFolders || it.IsFolder
	}
	s.Prefix, s.Filter = param(r, "prefix"), param(r, "filter")
	s.place, err = openPlace(r)
	return s, err
}
