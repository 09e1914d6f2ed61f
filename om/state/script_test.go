package state

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mini-ozone/mini-ozone/internal/testenv/script"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestScripts runs the scenarios in testdata. Each begins with a newMachine. The commands are:
//
//	OPERATION {FIELDS} [| PATH...]   any request of om.proto as text; ref and source are vol/bkt by default
//	put KEY ID:LENGTH... [{FIELDS}]  commit_key with these blocks, and the ETag "eID" of the last one
//	part N ID:LENGTH                 commit_part of $upload for the key k; its ETag is $etagN
//	freed                            the blocks that wait for their deletion
//	referenced ID                    whether an object uses the block
//
// The output of a request is the code of its error, followed by the fields of the result that the paths select.
// $upload is the upload that was created last.
func TestScripts(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) script.Interpreter {
		return (&interpreter{machine: testMachine(t)}).run
	})
}

type interpreter struct {
	*machine
	uploadID string
}

func (m *interpreter) run(command, arguments string) string {
	arguments = strings.NewReplacer("$upload", m.uploadID, "$etag1", md5Hex("1"), "$etag2", md5Hex("2"),
		"$etag3", md5Hex("3")).Replace(arguments)
	arguments, paths, _ := strings.Cut(arguments, "|")
	words, fields := strings.Fields(arguments), "{}"
	if i := strings.Index(arguments, "{"); i >= 0 {
		words, fields = strings.Fields(arguments[:i]), arguments[i:]
	}
	req := new(ompb.Request)
	switch command {
	case "freed":
		return fmt.Sprint(slices.Sorted(maps.Keys(m.deleted())))
	case "referenced":
		return fmt.Sprint(m.referenced(m.number(words[0])))
	case "put":
		command, req = "commit_key", commit("bkt", words[0], nil, m.blocks(words[1:])...)
		req.GetCommitKey().Etag = "e" + strings.Split(words[len(words)-1], ":")[0]
	case "part":
		command = "commit_part"
		req = part("bkt", "k", m.uploadID, uint32(m.number(words[0])), md5Hex(words[0]), m.blocks(words[1:])...)
	}
	proto.Merge(req, m.parse(command+fields))
	resp := m.do(req)
	if req.GetCreateUpload() != nil {
		m.uploadID = resp.GetUpload().GetUploadId()
	}
	out := strings.Fields(resp.GetError().GetCode())
	for path := range strings.FieldsSeq(paths) {
		out = append(out, m.pick(chosen(resp, "result"), path))
	}
	return strings.Join(out, " ")
}

// parse reads a request, and gives it the default bucket.
func (m *interpreter) parse(text string) *ompb.Request {
	req := new(ompb.Request)
	if err := prototext.Unmarshal([]byte(text), req); err != nil {
		m.t.Fatalf("%s: %v", text, err)
	}
	op := chosen(req, "op")
	for _, name := range []protoreflect.Name{"ref", "source"} {
		if f := op.Descriptor().Fields().ByName(name); f != nil && !op.Has(f) {
			op.Set(f, protoreflect.ValueOfMessage(ref("bkt").ProtoReflect()))
		}
	}
	return req
}

// chosen returns the message in a oneof, or the outer message if it has none.
func chosen(m proto.Message, oneof protoreflect.Name) protoreflect.Message {
	outer := m.ProtoReflect()
	if f := outer.WhichOneof(outer.Descriptor().Oneofs().ByName(oneof)); f != nil {
		return outer.Get(f).Message()
	}
	return outer
}

// pick formats the field at a path like key.blocks.id.local. Lists and maps are in brackets.
func (m *interpreter) pick(in protoreflect.Message, path string) string {
	name, rest, _ := strings.Cut(path, ".")
	f := in.Descriptor().Fields().ByName(protoreflect.Name(name))
	if f == nil {
		m.t.Fatalf("%s has no field %s: %v", in.Descriptor().Name(), name, in.Interface())
	}
	format := func(v protoreflect.Value) string {
		if rest != "" {
			return m.pick(v.Message(), rest)
		}
		if s := v.String(); s != "" && !strings.ContainsAny(s, " \x00") {
			return s
		}
		return strconv.Quote(v.String())
	}
	var items []string
	switch v := in.Get(f); {
	case f.IsList():
		for i := range v.List().Len() {
			items = append(items, format(v.List().Get(i)))
		}
	case f.IsMap():
		for key, value := range v.Map().Range {
			items = append(items, key.String()+":"+format(value))
		}
		slices.Sort(items)
	default:
		return format(v)
	}
	return fmt.Sprint(items)
}

func (m *interpreter) blocks(words []string) (out []*commonpb.Block) {
	for _, w := range words {
		id, length, _ := strings.Cut(w, ":")
		out = append(out, block(m.number(id), m.number(length)))
	}
	return out
}

func (m *interpreter) number(s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		m.t.Fatalf("%v", err)
	}
	return n
}
