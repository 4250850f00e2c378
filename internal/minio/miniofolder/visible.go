package miniofolder

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// Init scripts set the same users and settings at every start. MinIO then stores them with a new date, with a new nonce,
// and with their lists in another order. The functions here write what stays the same.

func writeVisibleSetting(w io.Writer, field string, document []byte) {
	var root xmlElement
	var value any
	switch {
	case json.Unmarshal(document, &value) == nil:
		fmt.Fprintf(w, "%s %q\n", field, sortJSON(value))
	case xml.Unmarshal(document, &root) != nil:
		fmt.Fprintf(w, "%s %q\n", field, document)
	case len(root.Children) > 0: // Removing the last rule leaves an empty document.
		fmt.Fprintf(w, "%s %q\n", field, root.sorted())
	}
}

// writeVisibleVersion leaves out the empty values that remain of removed tags and locks.
func writeVisibleVersion(w io.Writer, v Version) {
	metadata := maps.Clone(v.stored.user)
	maps.DeleteFunc(metadata, func(key, value string) bool { return value == "" && !strings.HasPrefix(key, "x-amz-meta-") })
	if tags, found := metadata["x-amz-tagging"]; found {
		metadata["x-amz-tagging"] = strings.Join(slices.Sorted(strings.SplitSeq(tags, "&")), "&")
	}
	writeVersion(w, v, metadata)
}

func (s *Store) writeVisibleIdentities(ctx context.Context, w io.Writer) error {
	files, err := s.Identities(ctx)
	if err != nil {
		return err
	}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		var entries map[string]map[string]any
		if json.Unmarshal(files[file], &entries) != nil {
			return errMalformed
		}
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			entry := entries[name]
			delete(entry, "updatedAt")
			if claims, ok := entry["claims"].(map[string]any); ok {
				delete(claims, "sessionPolicy") // The entry has it too, decoded.
			}
			if policies, isMapping := entry["policy"].(string); isMapping && policies == "" {
				continue
			} else if isMapping {
				entry["policy"] = slices.Sorted(strings.SplitSeq(policies, ","))
			}
			fmt.Fprintf(w, "%s %q %q\n", file, name, sortJSON(entry))
		}
	}
	return nil
}

// sortJSON sorts all lists in decoded JSON, and returns its text.
func sortJSON(value any) string {
	var items []string
	switch v := value.(type) {
	case map[string]any:
		for key, field := range v {
			items = append(items, fmt.Sprintf("%q:%s", key, sortJSON(field)))
		}
	case []any:
		for _, item := range v {
			items = append(items, sortJSON(item))
		}
	default:
		return fmt.Sprintf("%#v", v)
	}
	slices.Sort(items)
	return "{" + strings.Join(items, ",") + "}"
}

type xmlElement struct {
	XMLName  xml.Name
	Text     string       `xml:",chardata"`
	Children []xmlElement `xml:",any"`
}

// sorted returns the element as text, with its children sorted.
func (e xmlElement) sorted() string {
	if len(e.Children) == 0 {
		return fmt.Sprintf("%s=%q", e.XMLName.Local, e.Text)
	}
	var children []string
	for _, child := range e.Children {
		if child.XMLName.Local != "ExpiryUpdatedAt" {
			children = append(children, child.sorted())
		}
	}
	slices.Sort(children)
	return e.XMLName.Local + "(" + strings.Join(children, ",") + ")"
}
