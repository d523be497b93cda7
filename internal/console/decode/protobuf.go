package decode

import (
	"cmp"
	"encoding/base64"
	"errors"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// protobuf makes the decoder of the last schema. A payload begins with the path to its message in that file.
func protobuf(schemas []schema) (func([]byte) ([]byte, error), error) {
	file, err := link(schemas)
	return func(b []byte) (plain []byte, err error) {
		defer func() { // the library panics on a type that has a well-known name and other fields
			if recover() != nil {
				err = errPayload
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
	}, err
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

func link(schemas []schema) (file protoreflect.FileDescriptor, err error) {
	files := new(protoregistry.Files)
	for _, known := range []protoreflect.FileDescriptor{
		timestamppb.File_google_protobuf_timestamp_proto, durationpb.File_google_protobuf_duration_proto,
		wrapperspb.File_google_protobuf_wrappers_proto, structpb.File_google_protobuf_struct_proto,
	} {
		_ = files.RegisterFile(known) // they do not collide
	}
	for _, s := range schemas {
		var d descriptorpb.FileDescriptorProto
		raw, err := base64.StdEncoding.DecodeString(s.Schema)
		if err != nil || (proto.UnmarshalOptions{RecursionLimit: depthMax}).Unmarshal(raw, &d) != nil {
			return nil, errors.New("the schema registry does not serve format=serialized")
		}
		d.Name = proto.String(cmp.Or(s.name, "."))
		if file, err = (protodesc.FileOptions{AllowUnresolvable: true}).New(&d, files); err != nil {
			return nil, err
		}
		_ = files.RegisterFile(file) // of two with one name the first counts
	}
	return file, nil
}
