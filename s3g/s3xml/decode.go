package s3xml

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

const maxDepth = 16

// Unmarshal parses a request into v, a pointer to a request struct. Anything but one well-formed document
// with the right root element is s3err.MalformedXML.
func Unmarshal(body []byte, v any) error {
	body = bytes.TrimPrefix(body, []byte("\uFEFF")) // .NET sends a byte order mark
	d := xml.NewTokenDecoder(&guard{d: xml.NewDecoder(bytes.NewReader(body))})
	if err := d.Decode(v); err != nil {
		return s3err.MalformedXML.Wrap(err)
	}
	switch _, err := d.Token(); {
	case err == nil:
		return s3err.MalformedXML.Wrap(errors.New("content after the root element"))
	case !errors.Is(err, io.EOF):
		return s3err.MalformedXML.Wrap(err)
	}
	return nil
}

// maxList is the length of a List.
const maxList = 1000

// List is a list in a document that is parsed before its sender is known. It contains at most 1000 elements, as on
// AWS. Otherwise a document of 2 MiB could need ten times as much memory.
type List[T any] []T

// UnmarshalXML implements xml.Unmarshaler. The decoder calls it for each element.
func (l *List[T]) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if len(*l) == maxList {
		return errors.New("a list is too long")
	}
	var element T
	if err := d.DecodeElement(&element, &start); err != nil {
		return err
	}
	*l = append(*l, element)
	return nil
}

// guard passes on the tokens of an S3 request: text, and elements in the S3 namespace. It drops
// comments, and fails on everything else.
type guard struct {
	d     *xml.Decoder
	depth int
	root  bool // the root element has started
}

// Token implements xml.TokenReader.
func (g *guard) Token() (xml.Token, error) {
	for {
		t, err := g.d.Token()
		if err != nil {
			return nil, err
		}
		switch t := t.(type) {
		case xml.StartElement:
			return g.start(t)
		case xml.EndElement:
			g.depth--
			t.Name.Space = Namespace
			return t, nil
		case xml.CharData:
			if g.depth > 0 {
				return t, nil
			}
			if len(bytes.TrimSpace(t)) > 0 {
				return nil, errors.New("text outside the root element")
			}
		case xml.ProcInst:
			if g.root || !strings.EqualFold(t.Target, "xml") {
				return nil, errors.New("processing instruction")
			}
		case xml.Directive:
			return nil, errors.New("document type or other directive")
		}
	}
}

func (g *guard) start(t xml.StartElement) (xml.Token, error) {
	if g.depth == 0 && g.root {
		return nil, errors.New("second root element")
	}
	g.root = true
	if g.depth++; g.depth > maxDepth {
		return nil, errors.New("nested too deep")
	}
	t.Name.Space = Namespace
	return t, nil
}
