package mount

import "path/filepath"

// Place is the mount that has a folder. A server records it, so that it can later tell a new disk in that folder from
// the empty mount point.
type Place struct {
	Point  string `json:"point"`
	Source Source `json:"source,omitempty"`
}

// PlaceOf returns the mount that has dir, or would have it if it were made.
func PlaceOf(dir string) (Place, error) {
	point, err := PointOf(dir)
	return Place{Point: point, Source: SourceOf(point, Now)}, err
}

// Lacks reports whether p is what remains of former when its disk is not mounted.
func (p Place) Lacks(former Place) bool {
	if p.Point == former.Point {
		return p.Source.Lacks(former.Source)
	}
	return isBelow(former.Point, p.Point)
}

// FindAbsent returns the mount point of the disk that dir belongs on, if that is not mounted; otherwise "". former is
// where dir was before, or the zero value.
func FindAbsent(dir string, former Place) (string, error) {
	now, err := PlaceOf(dir)
	if err != nil {
		return "", err
	}
	if now.Lacks(former) {
		return former.Point, nil
	}
	// The folder may itself be a mount point of the table.
	return FindUnmounted(filepath.Join(dir, "file"), Table, Now)
}
