package s3xml

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// These limits keep the memory for a document in proportion to its size, whatever its shape.
const (
	maxDepth      = 16
	maxAttributes = 8       // of one element; requests have at most two namespaces and a type
	maxText       = 8 << 10 // bytes in one element, which an error may repeat

	// The structs for a document may take structsPerByte times its size, plus spareStructs bytes. A list of parts
	// needs three times its size. Only lists of elements that lack their required content need more than five.
	structsPerByte = 5
	spareStructs   = 16 << 10
)

// Unmarshal parses a request into v, a pointer to a request struct. Anything but one well-formed document
// with the right root element is s3err.MalformedXML. So is an element for which v has no field, unless it is known to
// be s3err.NotImplemented.
func Unmarshal(body []byte, v any) error {
	body = bytes.TrimPrefix(body, []byte("\uFEFF")) // .NET sends a byte order mark
	tokens := xml.NewDecoder(bytes.NewReader(body))
	tokens.CharsetReader = refuseEncoding
	d := xml.NewTokenDecoder(&guard{
		d: tokens, body: body, rootSchema: documentSchema(reflect.TypeOf(v)),
		// The budget limits the memory of the decoded structs, in proportion to the size of the document.
		budget: structsPerByte*len(body) + spareStructs,
	})
	if err := d.Decode(v); err != nil {
		if refused, ok := errors.AsType[*s3err.Error](err); ok {
			return refused
		}
		if !utf8.Valid(body) || bytes.Contains(body, []byte{0}) { // UTF-16 has zeros
			return s3err.MalformedXML.Wrap(err).Withf("%s: the text is not UTF-8.", s3err.MalformedXML.Message)
		}
		return s3err.MalformedXML.Wrap(err)
	}
	// The document must end after its root element.
	switch _, err := d.Token(); {
	case err == nil:
		return s3err.MalformedXML.Wrap(errors.New("content after the root element"))
	case !errors.Is(err, io.EOF):
		return s3err.MalformedXML.Wrap(err)
	}
	return nil
}

// refuseEncoding is called for a declaration that names another encoding than UTF-8.
func refuseEncoding(name string, _ io.Reader) (io.Reader, error) {
	return nil, s3err.MalformedXML.Withf("%s: it declares the encoding %.64q. Send and declare UTF-8.",
		s3err.MalformedXML.Message, name)
}

// maxList is the length of a List.
const maxList = 1000

// List is a list that contains at most 1000 elements, as on AWS.
type List[T any] []T

// UnmarshalXML appends one element to the list, unless the list is full. The decoder calls it once for each element.
func (l *List[T]) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if len(*l) == maxList {
		return s3err.MalformedXML.WithLimit("%d %s elements", maxList, start.Name.Local)
	}
	var element T
	if err := d.DecodeElement(&element, &start); err != nil {
		return err
	}
	*l = append(*l, element)
	return nil
}

// guard passes on the tokens of an S3 request: the text and the elements that its schema has, in the S3
// namespace. It drops comments, and fails on everything else.
type guard struct {
	d          *xml.Decoder
	body       []byte // what d reads
	budget     int    // bytes that further structs may take
	rootSchema *schema
	path       []element // the elements that have started and not ended
	sawRoot    bool      // the root element has started
}

type element struct {
	*schema
	seenChildren []*schema // its children so far that may occur only once
	textBytes    int
}

// beginChild records that a child element begins in e, and returns the child's schema. It refuses a second child of a
// kind that may occur only once, because the decoder would silently overwrite the first.
func (e *element) beginChild(name string) (*schema, error) {
	s, err := e.child(name)
	if err != nil {
		return nil, err
	}
	mayRepeat := e.allowsAnything || !s.once
	if mayRepeat {
		return s, nil
	}
	if slices.Contains(e.seenChildren, s) {
		return nil, s3err.MalformedXML.Withf("%s: the element %s is repeated.", s3err.MalformedXML.Message, name)
	}
	e.seenChildren = append(e.seenChildren, s)
	return s, nil
}

// Token implements xml.TokenReader. It skips comments, the XML declaration, and white space between elements.
func (g *guard) Token() (xml.Token, error) {
	for {
		t, err := g.next()
		if err != nil {
			return nil, err
		}
		switch t := t.(type) {
		case xml.StartElement:
			next, err := g.start(t)
			// An unsupported element is harmless if it only turns its feature off, as in
			// <ExcludeFolders>false</ExcludeFolders>. Read on to find out. If it does not, decoding ends with err, so
			// the consumed tokens are not missed.
			if errors.Is(err, s3err.NotImplemented) && g.consumeFalse() {
				continue
			}
			return next, err
		case xml.EndElement:
			g.path = g.path[:len(g.path)-1]
			t.Name.Space = Namespace // must match the start tag, to which g.start has given this namespace
			return t, nil
		case xml.CharData:
			if g.acceptsText() {
				current := &g.path[len(g.path)-1]
				current.textBytes += len(t)
				if current.textBytes > maxText {
					return nil, s3err.MalformedXML.WithLimit("%s of text in an element", s3err.Size(maxText))
				}
				return t, nil
			}
			if len(bytes.TrimSpace(t)) > 0 {
				return nil, errors.New("text in place of an element")
			}
		case xml.Comment: // skipped
		case xml.ProcInst:
			if g.sawRoot || !strings.EqualFold(t.Target, "xml") {
				return nil, errors.New("processing instruction")
			}
		case xml.Directive:
			return nil, errors.New("document type or other directive")
		}
	}
}

// acceptsText reports whether the current element may contain text.
func (g *guard) acceptsText() bool {
	if len(g.path) == 0 {
		return false
	}
	current := &g.path[len(g.path)-1]
	return current.text || current.allowsAnything
}

// next returns the next token of the body. It counts the attributes first, because the decoder has no limit for them.
func (g *guard) next() (xml.Token, error) {
	if countAttributes(g.body[g.d.InputOffset():]) > maxAttributes {
		return nil, s3err.MalformedXML.WithLimit("%d attributes of an element", maxAttributes)
	}
	return g.d.Token()
}

// countAttributes returns the number of quoted values in the tag with which text begins, or 0 if there is no tag.
func countAttributes(text []byte) (n int) {
	isMarkup := len(text) >= 2 && text[0] == '<'
	if !isMarkup || text[1] == '!' { // "<!" begins a comment, CDATA or a directive
		return 0
	}
	for ; ; n++ {
		i := bytes.IndexAny(text, `"'>`)
		if i < 0 || text[i] == '>' {
			return n
		}
		quote := text[i : i+1]
		_, text, _ = bytes.Cut(text[i+1:], quote) // skips the value, which may contain ">"
	}
}

// consumeFalse reads the rest of an element, and reports whether it turns a feature off. Such an element can be
// dropped.
func (g *guard) consumeFalse() bool {
	text, _ := g.next() // an error leaves no text
	if text, ok := text.(xml.CharData); !ok || string(text) != "false" {
		return false
	}
	end, _ := g.next()
	_, ok := end.(xml.EndElement)
	return ok
}

// start checks a start tag against the schema and the limits, and enters its element.
func (g *guard) start(tag xml.StartElement) (_ xml.Token, err error) {
	elementSchema := g.rootSchema
	switch depth := len(g.path); {
	case depth == maxDepth:
		err = s3err.MalformedXML.WithLimit("%d levels of elements", maxDepth)
	case depth > 0: // the parent decides whether it can have this child
		elementSchema, err = g.path[depth-1].beginChild(tag.Name.Local)
	case g.sawRoot:
		err = errors.New("second root element")
	}
	if err != nil {
		return nil, err
	}
	// An empty element takes a few bytes in the document, but a whole struct in memory.
	g.budget -= elementSchema.decodedBytes
	if g.budget < 0 {
		return nil, s3err.MalformedXML.Withf("%s: too many elements are empty.", s3err.MalformedXML.Message)
	}
	g.sawRoot = true
	g.path = append(g.path, element{schema: elementSchema})
	tag.Name.Space = Namespace // clients may leave it out
	return tag, nil
}
