package report

import "github.com/ashlar/ashlar/client"

// Undeleted is what `ashlar undelete -o json` prints.
type Undeleted struct {
	Bucket string `json:"bucket"`
	Name   string `json:"name"`
	// Version is the object's new version, Was its version in the trash. Replaced is the
	// version of the live object that was replaced, if there was one.
	Version   string `json:"version"`
	Was       string `json:"was"`
	Replaced  string `json:"replaced,omitempty"`
	VersionID string `json:"version_id,omitempty"`
	// LeftOut has a 1 for each property that was not restored.
	LeftOut client.LeftOut `json:"left_out,omitzero"`
}

// UndeletedOf converts the SDK's type.
func UndeletedOf(bucket, name string, u client.Undeleted) Undeleted {
	out := Undeleted{Bucket: bucket, Name: name, Version: u.Version.String(), Was: u.Was.String(), VersionID: u.VersionID, LeftOut: u.LeftOut}
	if !u.Replaced.IsZero() {
		out.Replaced = u.Replaced.String()
	}
	return out
}

// Emptied is what `ashlar trash empty -o json` prints.
type Emptied struct {
	Objects int64 `json:"objects"`
	// Bytes is the sum of the objects' sizes.
	Bytes int64 `json:"bytes"`
}

// EmptiedOf converts the SDK's type.
func EmptiedOf(e client.Emptied) Emptied { return Emptied{e.Objects, e.Bytes} }
