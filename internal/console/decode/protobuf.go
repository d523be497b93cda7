package decode

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// protobuf makes the decoder of the last schema. A payload begins with the path to its message in that file.
func protobuf(schemas []schema) (c codec, err error) {
	file, missing, err := link(schemas)
	if c.kind = "Protobuf"; missing != nil {
		c.kind += " without the values of " + strings.Join(missing, ", ")
	}
	c.toJSON = func(b []byte) (plain []byte, err error) {
		defer func() { // the library panics on a type that has a well-known name and other fields
			if recover() != nil {
				if err = errPayload; missing != nil { // as what stands in for one that is missing has
					err = fmt.Errorf("the schema registry has not given %s", strings.Join(missing, ", "))
				}
			}
		}()
		in, list := input{b: b}, file.Messages()
		var kind protoreflect.MessageDescriptor
		for n, step := in.long(), int64(0); step < max(n, 1); step++ {
			at := int64(0) // an empty path means the first message
			if n > 0 {
				at = in.long()
			}
			if in.bad || at < 0 || at >= int64(list.Len()) {
				return nil, errPayload
			}
			kind = list.Get(int(at))
			list = kind.Messages()
		}
		m, none := dynamicpb.NewMessage(kind), new(protoregistry.Types)
		if (proto.UnmarshalOptions{RecursionLimit: depthMax, Resolver: none}).Unmarshal(in.b, m) != nil ||
			spelled(m) > outputMax {
			return nil, errPayload
		}
		return protojson.MarshalOptions{UseProtoNames: true, Resolver: none}.Marshal(m)
	}
	return c, err
}

// spelled is how many bytes the names in m's JSON take: a few bytes of payload may stand for a very long one.
func spelled(m protoreflect.Message) (n int) {
	var value func(f protoreflect.FieldDescriptor, v protoreflect.Value)
	value = func(f protoreflect.FieldDescriptor, v protoreflect.Value) {
		switch v := v.Interface().(type) {
		case protoreflect.Message:
			n += spelled(v)
		case protoreflect.List:
			for i := range v.Len() {
				value(f, v.Get(i))
			}
		case protoreflect.Map:
			for _, item := range v.Range {
				value(f.MapValue(), item)
			}
		case protoreflect.EnumNumber:
			if name := f.Enum().Values().ByNumber(v); name != nil {
				n += len(name.Name())
			}
		}
	}
	for f, v := range m.Range {
		n += len(f.TextName())
		value(f, v)
	}
	return n
}

// link makes the last file. missing are types that the registry has not given, whose values look empty.
func link(schemas []schema) (file protoreflect.FileDescriptor, missing []string, err error) {
	files, reached := new(protoregistry.Files), imports{paths: map[string]int{}}
	for _, known := range []protoreflect.FileDescriptor{
		timestamppb.File_google_protobuf_timestamp_proto, durationpb.File_google_protobuf_duration_proto,
		wrapperspb.File_google_protobuf_wrappers_proto, structpb.File_google_protobuf_struct_proto,
		fieldmaskpb.File_google_protobuf_field_mask_proto, emptypb.File_google_protobuf_empty_proto,
	} {
		_ = files.RegisterFile(known) // they do not collide
	}
	for _, s := range schemas {
		var d descriptorpb.FileDescriptorProto
		raw, err := base64.StdEncoding.DecodeString(s.Schema)
		if err != nil || (proto.UnmarshalOptions{RecursionLimit: depthMax}).Unmarshal(raw, &d) != nil {
			return nil, nil, errors.New("the schema registry does not serve format=serialized")
		}
		d.Name = new(cmp.Or(s.name, "."))
		if longestScope(len(d.GetPackage()), d.MessageType, d.Service) > scopeMax || !reached.add(&d) ||
			!namesAreShort(d.ProtoReflect()) {
			return nil, nil, errors.New("its names are too long, or its imports too many")
		}
		if file, err = (protodesc.FileOptions{AllowUnresolvable: true}).New(&d, files); err != nil {
			return nil, nil, err
		}
		_ = files.RegisterFile(file) // of two with one name the first counts
		missing = appendUnknown(missing, file.Messages())
	}
	return file, missing, nil
}

// appendUnknown adds the types of fields that no file has, up to a few.
func appendUnknown(names []string, messages protoreflect.MessageDescriptors) []string {
	for i := range messages.Len() {
		fields := messages.Get(i).Fields()
		for k := 0; k < fields.Len() && len(names) < 3; k++ {
			if m := fields.Get(k).Message(); m != nil && m.IsPlaceholder() {
				if name := fmt.Sprintf("%.60s", m.FullName()); !slices.Contains(names, name) {
					names = append(names, name)
				}
			}
		}
		names = appendUnknown(names, messages.Get(i).Messages())
	}
	return names
}

// The library copies the full name of a scope for all that is declared in it, and follows public imports along every
// path, and tries each part of a name in each part of its scope: a small schema could take gigabytes, or years.
const (
	scopeMax = 512 // bytes
	partsMax = 32  // of a name
	pathsMax = 10_000
)

// longestScope is the length of the longest full name that has declarations below it, within one of so many bytes.
func longestScope(outer int, messages []*descriptorpb.DescriptorProto,
	services []*descriptorpb.ServiceDescriptorProto) int {
	longest := outer
	for _, m := range messages {
		longest = max(longest, longestScope(outer+1+len(m.GetName()), m.NestedType, nil))
	}
	for _, s := range services {
		longest = max(longest, outer+1+len(s.GetName()))
	}
	return longest
}

// namesAreShort says so of the package and of the types that are referred to, in a file's descriptor or a part of it.
func namesAreShort(m protoreflect.Message) bool {
	for f, v := range m.Range {
		switch f.Name() {
		case "package", "type_name", "extendee", "input_type", "output_type":
			if name := v.String(); len(name) > 2*scopeMax || strings.Count(name, ".") > partsMax {
				return false
			}
		}
		if f.IsList() && f.Message() != nil {
			for i := range v.List().Len() {
				if !namesAreShort(v.List().Get(i).Message()) {
					return false
				}
			}
		}
	}
	return true
}

// imports counts the paths that linking follows.
type imports struct {
	paths map[string]int // from a file, along public imports
	all   int
}

// add says whether a further file stays within pathsMax.
func (x *imports) add(d *descriptorpb.FileDescriptorProto) bool {
	own := 0
	for i, name := range d.Dependency {
		if x.all += 1 + x.paths[name]; x.all > pathsMax {
			return false
		}
		if slices.Contains(d.PublicDependency, int32(i)) {
			own += 1 + x.paths[name]
		}
	}
	x.paths[d.GetName()] = max(x.paths[d.GetName()], own)
	return true
}
