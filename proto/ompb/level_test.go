package ompb

import (
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// firstRelease lists the fields of logged requests that need no feature level. Never add to it: stores have logs at
// the released levels, and a level that gained a field would have two meanings.
const firstRelease = "testdata/first_release.txt"

// TestLevels: a field of a logged request that is new must declare its level, or an om of the
// previous release would ignore the field and compute another state.
func TestLevels(t *testing.T) {
	levels := map[string]uint32{}
	collectLevels((&Request{}).ProtoReflect().Descriptor(), levels)
	var undeclared []string
	for name, level := range levels {
		if level > FeatureLevel {
			t.Errorf("%s needs level %d, but FeatureLevel is %d", name, level, FeatureLevel)
		}
		if level == 0 {
			undeclared = append(undeclared, name)
		}
	}
	if len(undeclared) < 100 {
		t.Fatalf("only %d fields were found", len(undeclared))
	}
	slices.Sort(undeclared)
	list, err := os.ReadFile(firstRelease)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Fields(string(list))
	for _, name := range undeclared {
		if !slices.Contains(released, name) {
			t.Errorf("%s is new and declares no (level); give it the level of the next release", name)
		}
	}
}

// collectLevels adds the levels of the logged fields of m, and of the messages in those that declare no level.
func collectLevels(m protoreflect.MessageDescriptor, levels map[string]uint32) {
	for i := range m.Fields().Len() {
		field := m.Fields().Get(i)
		name := string(field.FullName())
		_, seen := levels[name]
		if op := operationOf(field); seen || op.GetKind() != Operation_UNKNOWN && !op.Logged() {
			continue
		}
		levels[name] = Release{}.levelOf(field)
		if field.Message() != nil && levels[name] == 0 {
			collectLevels(field.Message(), levels)
		}
	}
}

func TestClearAbove(t *testing.T) {
	next := Release{NextFields: []protoreflect.FullName{"ozone.om.KeyToDelete.version_id"}}
	request := func(version string) *Request {
		return New(&DeleteKeys{Keys: []*KeyToDelete{{Key: "a"}, {Key: "b", VersionId: version}}})
	}
	req := request("v")
	if name := next.ClearAbove(req.ProtoReflect(), next.Level()); name != "" {
		t.Errorf("at the highest level: removed field: got %q, want none", name)
	} else if !proto.Equal(req, request("v")) {
		t.Errorf("at the highest level: request: got %v, want %v", req, request("v"))
	}
	if name := next.ClearAbove(req.ProtoReflect(), FeatureLevel); name != "version_id" {
		t.Errorf("at the level before: removed field: got %q, want %q", name, "version_id")
	} else if !proto.Equal(req, request("")) {
		t.Errorf("at the level before: request: got %v, want %v", req, request(""))
	}
}

func TestLevelOption(t *testing.T) {
	options := &descriptorpb.FieldOptions{}
	proto.SetExtension(options, E_Level, uint32(2))
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{Name: new("test.proto"),
		MessageType: []*descriptorpb.DescriptorProto{{Name: new("M"),
			Field: []*descriptorpb.FieldDescriptorProto{{Name: new("added"), Number: proto.Int32(1),
				Type: descriptorpb.FieldDescriptorProto_TYPE_BOOL.Enum(), Options: options}}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for level, want := range map[uint32]protoreflect.Name{1: "added", 2: ""} {
		m := dynamicpb.NewMessage(file.Messages().Get(0))
		m.Set(m.Descriptor().Fields().Get(0), protoreflect.ValueOfBool(true))
		if got := (Release{}).ClearAbove(m, level); got != want {
			t.Errorf("at level %d, %q is removed, want %q", level, got, want)
		}
	}
}
