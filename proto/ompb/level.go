package ompb

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// FeatureLevel is the highest feature level that this version supports. A release increases it
// when logged requests get new types or fields that change the result of Apply.
const FeatureLevel = 7

// ClearAbove removes all fields that need a higher feature level than level, in m and the
// messages in it. It returns the name of one of them, or "" if there was none.
func ClearAbove(m protoreflect.Message, level uint32) (cleared protoreflect.Name) {
	var above []protoreflect.FieldDescriptor
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case levelOf(field) > level:
			above = append(above, field)
		case field.IsMap() || field.Message() == nil:
		case field.IsList():
			for i := range v.List().Len() {
				if name := ClearAbove(v.List().Get(i).Message(), level); name != "" {
					cleared = name
				}
			}
		default:
			if name := ClearAbove(v.Message(), level); name != "" {
				cleared = name
			}
		}
		return true
	})
	for _, field := range above {
		m.Clear(field)
		cleared = field.Name()
	}
	return cleared
}

func levelOf(field protoreflect.FieldDescriptor) uint32 {
	return proto.GetExtension(field.Options(), E_Level).(uint32)
}
