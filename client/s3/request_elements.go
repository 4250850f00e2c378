package s3

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/website"
	"github.com/ashlar/ashlar/protocol"
)

// encoding/xml skips an element that has no field, and lets a repeated one overwrite the first. Either would accept a
// request and drop a part of it, such as the hold of a retention. So the elements of every document are compared with
// the type that it is decoded into. To ignore an element on purpose, give it a field, and list it in the manual.

// maxDropped bounds how many dropped elements of one document are reported.
const maxDropped = 16

const (
	useLegalHold = "use a legal hold, which protects a version until it is removed"
	useQueue     = "name a webhook in a QueueConfiguration"
	useLifecycle = "every name gets versions, and a lifecycle rule can expire them"
	onlyGeneral  = "there are no directory buckets, so leave it out"
)

// missingFeatures has advice for the elements with which S3 or MinIO ask for a feature that Ashlar lacks.
var missingFeatures = map[string]string{
	"Retention/EventHoldDuration":                          useLegalHold,
	"DefaultRetention/DefaultEventHold":                    "use a longer default retention, or give each version a legal hold",
	"CreateBucketConfiguration/Location":                   onlyGeneral,
	"CreateBucketConfiguration/Bucket":                     onlyGeneral,
	"NotificationConfiguration/TopicConfiguration":         useQueue,
	"NotificationConfiguration/CloudFunctionConfiguration": useQueue,
	"NotificationConfiguration/EventBridgeConfiguration":   useQueue,
	"VersioningConfiguration/ExcludedPrefixes":             useLifecycle,
	"VersioningConfiguration/PurgeOnDelete":                useLifecycle,
	"VersioningConfiguration/ExcludeFolders":               useLifecycle,
}

// droppedElement is an element whose content is not in the decoded value.
type droppedElement struct {
	parent, name string
	// known has the elements that the parent may have. It lacks name, unless the element is repeated.
	known map[string]*xmlShape
}

func (e droppedElement) refusal() error {
	name, parent := protocol.Quote(e.name), protocol.Quote(e.parent)
	advice, isFeature := missingFeatures[e.parent+"/"+e.name]
	switch {
	case isFeature:
		return notImplemented("the element " + e.name + "; " + advice)
	case e.parent == "":
		return refuse("MalformedXML", "the XML must have one root element; it has the second root "+name)
	case e.known[e.name] != nil:
		return refuse("MalformedXML", fmt.Sprintf("the element %s appears twice in %s; remove one", name, parent))
	case len(e.known) == 0:
		return refuse("MalformedXML", fmt.Sprintf("%s must have a value, not the element %s", parent, name))
	}
	known := strings.Join(slices.Sorted(maps.Keys(e.known)), ", ")
	return refuse("MalformedXML", fmt.Sprintf("this gateway does not know the element %s in %s; the elements are %s", name, parent, known))
}

// xmlShape says what a Go type can hold of an element.
type xmlShape struct {
	// children is nil for a value.
	children map[string]*xmlShape
	repeats  bool
	// isTree marks the type element, which holds everything. Its reader must refuse what it does not know.
	isTree bool
}

// decodedAs has the types whose UnmarshalXML reads another form than their own.
var decodedAs = map[reflect.Type]reflect.Type{
	reflect.TypeFor[partList]():      reflect.TypeFor[[]xmlPart](),
	reflect.TypeFor[website.Rules](): reflect.TypeFor[struct{ RoutingRule []website.Rule }](),
}

func shapeOf(t reflect.Type) *xmlShape {
	if other, found := decodedAs[t]; found {
		t = other
	}
	switch {
	case t == reflect.TypeFor[element]():
		return &xmlShape{isTree: true}
	case t.Kind() == reflect.Pointer:
		return shapeOf(t.Elem())
	case t.Kind() == reflect.Slice:
		item := shapeOf(t.Elem())
		item.repeats = true
		return item
	case t.Kind() != reflect.Struct:
		return &xmlShape{}
	}
	s := &xmlShape{children: map[string]*xmlShape{}}
	for _, f := range reflect.VisibleFields(t) {
		path, option, _ := strings.Cut(f.Tag.Get("xml"), ",")
		isElement := option == "" || option == "omitempty"
		if isElement && f.IsExported() && !f.Anonymous && f.Name != "XMLName" && path != "-" {
			s.add(cmp.Or(path, f.Name), shapeOf(f.Type))
		}
	}
	return s
}

// add takes a path as in a field's tag, such as AccessControlList>Grant.
func (s *xmlShape) add(path string, child *xmlShape) {
	name, rest, isNested := strings.Cut(path, ">")
	if !isNested {
		s.children[name] = child
		return
	}
	if s.children[name] == nil {
		s.children[name] = &xmlShape{children: map[string]*xmlShape{}}
	}
	s.children[name].add(rest, child)
}

// elementCheck follows the tags of one document, and collects the elements that its shape cannot hold.
type elementCheck struct {
	root *xmlShape
	open []openElement
	// items counts the root and the items of lists. filledIn has the last one in which each value was set.
	items    int
	filledIn map[*xmlShape]int
	dropped  []droppedElement
	// rootName must contain rootWord.
	rootName, rootWord string
	// hasStrayText means that there is text in a place for elements.
	hasStrayText bool
}

// rootWords has the documents whose root has other names in some SDKs, such as ObjectLockRetention. The field XMLName
// checks the roots of the others.
var rootWords = map[reflect.Type]string{
	reflect.TypeFor[*completeRequest]():   "MultipartUpload",
	reflect.TypeFor[*versioningRequest](): "Versioning",
	reflect.TypeFor[*lockConfiguration](): "ObjectLock",
	reflect.TypeFor[*objectRetention]():   "Retention",
	reflect.TypeFor[*legalHold]():         "LegalHold",
}

type openElement struct {
	name string
	// shape is nil if the children are not checked.
	shape *xmlShape
	// item is the number of the innermost list item that is or contains this element.
	item int
}

func newElementCheck(v any) *elementCheck {
	t := reflect.TypeOf(v)
	return &elementCheck{root: shapeOf(t), rootWord: rootWords[t], filledIn: map[*xmlShape]int{}}
}

// refusal returns nil if the decoded value has all of a request's document.
func (c *elementCheck) refusal() error {
	switch {
	case c.rootName == "":
		return refuseDocument("it has no element")
	case len(c.dropped) > 0:
		return c.dropped[0].refusal()
	case !strings.Contains(strings.ToLower(c.rootName), strings.ToLower(c.rootWord)):
		return refuseDocument(protocol.Quote(c.rootName) + " is the document of another operation")
	case c.hasStrayText:
		return refuseDocument("it has text in a place for elements")
	}
	return nil
}

func (c *elementCheck) checkText(text []byte) {
	if len(c.open) > 0 {
		if shape := c.open[len(c.open)-1].shape; shape == nil || shape.children == nil {
			return
		}
	}
	// JavaScript joins a list of elements with commas, and Windows begins a file with a byte order mark.
	if len(bytes.Trim(text, " \t\r\n,\uFEFF")) > 0 {
		c.hasStrayText = true
	}
}

func (c *elementCheck) begin(name string) {
	e := openElement{name: name}
	switch {
	case len(c.open) > 0:
		e = c.enterChild(c.open[len(c.open)-1], name)
	case c.items > 0:
		c.drop(droppedElement{name: name})
	default:
		c.items++
		c.rootName = name
		e.shape, e.item = c.root, c.items
	}
	c.open = append(c.open, e)
}

func (c *elementCheck) enterChild(parent openElement, name string) openElement {
	if parent.shape == nil || parent.shape.isTree {
		return openElement{name: name}
	}
	e := openElement{name, parent.shape.children[name], parent.item}
	switch {
	case e.shape == nil, c.filledIn[e.shape] == e.item:
		c.drop(droppedElement{parent.name, name, parent.shape.children})
	case e.shape.repeats:
		c.items++
		e.item = c.items
	case e.shape.children == nil:
		c.filledIn[e.shape] = e.item
	}
	return e
}

func (c *elementCheck) end() {
	if len(c.open) > 0 { // The decoder refuses an end without a beginning.
		c.open = c.open[:len(c.open)-1]
	}
}

func (c *elementCheck) drop(e droppedElement) {
	isSame := func(other droppedElement) bool { return other.parent == e.parent && other.name == e.name }
	if len(c.dropped) < maxDropped && !slices.ContainsFunc(c.dropped, isSame) {
		c.dropped = append(c.dropped, e)
	}
}
