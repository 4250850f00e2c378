// Package carry describes what a bucket and an object version consist of, and what each way to copy them keeps.
//
// A Property is one thing that can get lost, such as the tags of a version. A Path is a command that copies, with a
// Verdict for each property. Commands use these to copy, to compare both sides and to report what they leave out. The
// table in docs/reference/copies.md is made from them.
//
// Tests keep the description complete. They fail for a stored field that no property describes, for a property without
// a verdict, and for a verdict that is not what the command does.
package carry

import (
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Property is an attribute that a copy may preserve or lose, such as tags. T is client.Bucket or client.Object.
type Property[T any] struct {
	// Name is for people, such as "default retention".
	Name string
	// value returns the property of x as text that is comparable across clusters, or "" if x does not have it.
	value func(x T) string
	// agree, if set, is an additional condition for x and y to count as equal in this property.
	agree func(x, y T) bool
	// set and kind are used only for bucket properties. set adds x's value of the property to change.
	set  func(change *client.BucketChange, x T)
	kind pb.SettingKind
}

// Has reports whether x has the property.
func (p *Property[T]) Has(x T) bool { return p.value(x) != "" }

// Same reports whether x and y agree in the property.
func (p *Property[T]) Same(x, y T) bool {
	return p.value(x) == p.value(y) && (p.agree == nil || p.agree(x, y))
}

// Fate says whether a copying command preserves a property.
type Fate int

const (
	// Carried properties are always copied.
	Carried Fate = iota + 1
	// Conditional properties are copied only under the condition in Verdict.Reason.
	Conditional
	// Own properties are not copied, because the target has its own value. They are not reported as lost.
	Own
	// LeftOut properties are never copied.
	LeftOut
)

// Verdict says how one copying command treats one property.
type Verdict struct {
	Fate Fate
	// Reason is the condition, such as "at the promotion", or says why the property is not copied.
	Reason string
	// Advice says what to do if the property was not copied.
	Advice string
}

var carried = Verdict{Fate: Carried}

func carriedOnly(condition, advice string) Verdict { return Verdict{Conditional, condition, advice} }
func own(reason string) Verdict                    { return Verdict{Fate: Own, Reason: reason} }
func leftOut(reason, advice string) Verdict        { return Verdict{LeftOut, reason, advice} }

// Explain returns the reason and the advice, for a run that has not copied the property.
func (v Verdict) Explain() string {
	switch v.Fate {
	case Carried:
		return "it should have arrived, and may have changed meanwhile"
	case Conditional:
		return "it is carried only " + v.Reason + "; " + v.Advice
	case Own:
		return v.Reason
	}
	return v.Reason + "; " + v.Advice
}

// Verdicts says how one copying command treats each property of a bucket or an object.
type Verdicts[T any] map[*Property[T]]Verdict

// With returns the properties with one of the given outcomes, in the order of BucketProperties or VersionProperties.
func (vs Verdicts[T]) With(fates ...Fate) []*Property[T] {
	return slices.DeleteFunc(slices.Clone(describe[T]()), func(p *Property[T]) bool { return !slices.Contains(fates, vs[p].Fate) })
}

// Differing returns the properties in which source and target differ, among those with one of the given outcomes, such
// as Carried.
func (vs Verdicts[T]) Differing(source, target T, fates ...Fate) []*Property[T] {
	return slices.DeleteFunc(vs.With(fates...), func(p *Property[T]) bool { return p.Same(source, target) })
}

// Missing returns what a run must report: the properties that source has, and target does not have in the same way.
func (vs Verdicts[T]) Missing(source, target T) []*Property[T] {
	return slices.DeleteFunc(vs.Differing(source, target, Carried, Conditional, LeftOut), func(p *Property[T]) bool { return !p.Has(source) })
}

func describe[T any]() []*Property[T] {
	if all, ok := any(BucketProperties).([]*Property[T]); ok {
		return all
	}
	return any(VersionProperties).([]*Property[T])
}

// Path describes a command that copies buckets or objects, and which of their properties it preserves.
type Path struct {
	Name string
	// Bucket is nil if the command works on objects, and leaves the settings of buckets alone.
	Bucket  BucketVerdicts
	Version VersionVerdicts
}

// Paths lists all commands that copy.
var Paths = []*Path{Replicate, Export, Import, Undelete, Restore, Copy, Move, Fork, Download}
