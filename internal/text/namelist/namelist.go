// Package namelist merges short lists of names, such as addresses and folders. It keeps their order, because the first
// is usually tried first. The time grows with the square of the length, so it is not for long lists.
package namelist

import "slices"

// Merge returns the strings of all lists in their order, without empty and repeated ones.
func Merge(lists ...[]string) (all []string) {
	for _, s := range slices.Concat(lists...) {
		if s != "" && !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}
