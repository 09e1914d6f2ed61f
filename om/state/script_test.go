package state

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv/script"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestScripts runs the scenarios in testdata. Each begins with a newMachine. The commands are:
//
//	OPERATION {FIELDS} [| PATH...]   any request of om.proto as text; ref and source are vol/bkt by default
//	put KEY ID:LENGTH... [{FIELDS}]  commit_key with these blocks, and the ETag "eID" of the last one
//	part N ID:LENGTH                 commit_part of $upload for the key k; its ETag is $etagN
//	start_at_level N                 begins again, with a store of an older feature level
//	freed                            the blocks that wait for their deletion
//	referenced ID                    whether an object uses the block
//	clock TIME                       sets the time of the next request; each further one is a second later
//	index NAME                       lets $NAME stand for the raft index of the last change
//	let NAME TEXT                    lets $NAME stand for the text
//	access_key ID                    the user and the secret with which a gateway checks signatures
//	takes_rights_away, changes_only_rights, adds_to_undo_window OPERATION {FIELDS}   judge a request
//
// The output of a request is the code of its error, followed by the fields of the result that the paths select. If a
// part of a batch is refused, it has the code of each item, or "ok". A refused request must change nothing.
//
// Fields of the request itself, such as its user, follow the braces. @1h and @1h-1ns are times since the start.
// $upload is the upload that was created last, $marker the last delete marker, $vID the version that a put has made of
// the block ID, $iam the version of IAM, and $alice the canonical id of the default user.
func TestScripts(t *testing.T) {
	t.Parallel()
	script.Run(t, "testdata/*.txt", func(t *testing.T) script.Interpreter {
		variables := map[string]string{
			"etag1": md5Hex("1"), "etag2": md5Hex("2"), "etag3": md5Hex("3"), "alice": identity.CanonicalID("alice"),
		}
		return (&interpreter{machine: testMachine(t), test: t, variables: variables}).run
	})
}

type interpreter struct {
	*machine
	test      *testing.T
	variables map[string]string
}

func (m *interpreter) run(command, arguments string) string {
	arguments, paths, _ := strings.Cut(m.expand(arguments), "|")
	words, fields := strings.Fields(arguments), "{}"
	if i := strings.Index(arguments, "{"); i >= 0 {
		words, fields = strings.Fields(arguments[:i]), arguments[i:]
	}
	req := new(ompb.Request)
	switch command {
	case "start_at_level":
		m.machine = testMachineAtLevel(m.test, uint32(m.number(words[0])))
		return ""
	case "freed":
		return fmt.Sprint(slices.Sorted(maps.Keys(m.deleted())))
	case "referenced":
		return fmt.Sprint(m.referenced(m.number(words[0])))
	case "clock":
		m.now = int64(m.number(words[0])) - tick
		return ""
	case "index":
		m.variables[words[0]] = fmt.Sprint(m.index)
		return ""
	case "let":
		m.variables[words[0]] = strings.TrimSpace(strings.TrimPrefix(arguments, words[0]))
		return ""
	case "access_key":
		key := m.accessKey(words[0])
		return fmt.Sprintf("%q %q", key.User, key.Sealed)
	case "takes_rights_away":
		return m.judge(TakesRightsAway, words[0]+fields)
	case "changes_only_rights":
		return m.judge(ChangesOnlyRights, words[0]+fields)
	case "adds_to_undo_window":
		return m.judge(AddsToUndoWindow, words[0]+fields)
	case "put":
		command, req = "commit_key", commit("bkt", words[0], nil, m.blocks(words[1:])...)
		req.GetCommitKey().Etag = "e" + strings.Split(words[len(words)-1], ":")[0]
	case "part":
		command = "commit_part"
		number := uint32(m.number(words[0]))
		req = part("bkt", "k", m.variables["upload"], number, md5Hex(words[0]), m.blocks(words[1:])...)
	}
	proto.Merge(req, m.parse(command+fields))
	resp := m.try(req)
	m.remember(req, resp)
	out := refusals(resp)
	for path := range strings.FieldsSeq(paths) {
		out = append(out, m.pick(chosen(resp, "result"), path))
	}
	return strings.Join(out, " ")
}

// expand replaces the variables and the times in the arguments of a command.
func (m *interpreter) expand(arguments string) string {
	words := strings.Split(arguments, "@")
	for i := 1; i < len(words); i++ {
		rest := strings.TrimLeft(words[i], "0123456789hmns+-")
		text := strings.TrimSuffix(words[i], rest)
		words[i] = m.time(text) + rest
	}
	return os.Expand(strings.Join(words, ""), func(name string) string {
		if name == "iam" {
			return fmt.Sprint(m.iam(0).Version)
		}
		value, ok := m.variables[name]
		if !ok {
			m.t.Fatalf("$%s is not set", name)
		}
		return value
	})
}

// time turns a text like 1h-1ns into Unix nanoseconds. Without a text, the @ was that of an e-mail address.
func (m *interpreter) time(text string) string {
	if text == "" {
		return "@"
	}
	ns := int64(machineStart)
	for term := range strings.SplitSeq(strings.ReplaceAll(text, "-", "+-"), "+") {
		d, err := time.ParseDuration(term)
		if err != nil {
			m.t.Fatalf("%v", err)
		}
		ns += int64(d)
	}
	return fmt.Sprint(ns)
}

// remember sets the variables for the ids that om has chosen.
func (m *interpreter) remember(req *ompb.Request, resp *ompb.Response) {
	if resp.Error != nil {
		return
	}
	if req.GetCreateUpload() != nil {
		m.variables["upload"] = resp.GetUpload().UploadId
	}
	for _, b := range req.GetCommitKey().GetBlocks() {
		m.variables[fmt.Sprint("v", b.Id.Local)] = versionName(resp.GetKey().Key)
	}
	for _, result := range resp.GetDeletes().GetResults() {
		if result.MarkerAdded {
			m.variables["marker"] = result.VersionId
		}
	}
}

func (m *interpreter) judge(rule func(*table.Txn, *ompb.Request) bool, request string) string {
	tx, end := m.view()
	defer end()
	return fmt.Sprint(rule(tx, m.parse(request)))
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
		if strings.HasSuffix(name, "_ns") && v.Int() >= machineStart {
			return fmt.Sprint("@", time.Duration(v.Int()-machineStart))
		}
		if f.Kind() == protoreflect.BytesKind {
			return strconv.Quote(string(v.Bytes()))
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
