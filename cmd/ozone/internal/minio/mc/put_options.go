package mc

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/pflag"
)

// putOptions are the flags for new objects.
type putOptions struct {
	attributes, tags []string
	storageClass     string
}

func (o *putOptions) addFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&o.attributes, "attr", nil, "`metadata` of the objects: Name1=value1;Name2=\"a;b\"")
	f.StringArrayVar(&o.tags, "tags", nil, "`tags` of the objects: key1=value1&key2=value2")
	f.StringVar(&o.storageClass, "storage-class", "", "storage `class` of the objects")
}

// parse turns the flags into the options of an upload. --attr has the form "Cache-Control=no-cache;color=red".
func (o *putOptions) parse() (minio.PutObjectOptions, error) {
	p := minio.PutObjectOptions{StorageClass: o.storageClass, UserMetadata: map[string]string{}}
	attributes, err := parseAttributes(o.attributes...)
	if err != nil {
		return p, fmt.Errorf("--attr: %w", err)
	}
	for name, value := range attributes {
		if isStandard := setHeader(&p, name, value); !isStandard {
			p.UserMetadata[name] = value
		}
	}
	if len(o.tags) == 0 {
		return p, nil
	}
	const isObject = true
	set, err := parseTags(strings.Join(o.tags, "&"), isObject)
	if err != nil {
		return p, fmt.Errorf("--tags has the form key1=value1&key2=value2, without quotes in it: %w", err)
	}
	p.UserTags = set.ToMap()
	return p, nil
}

// headers are the standard headers of objects.
var headers = [...]string{"Content-Type", "Cache-Control", "Content-Disposition", "Content-Encoding",
	"Content-Language"}

// setHeader sets a standard header, and reports whether name is one.
func setHeader(o *minio.PutObjectOptions, name, value string) bool {
	// The fields are in the same order as their names in headers.
	fields := [len(headers)]*string{&o.ContentType, &o.CacheControl, &o.ContentDisposition, &o.ContentEncoding,
		&o.ContentLanguage}
	for i, header := range headers {
		if strings.EqualFold(name, header) {
			*fields[i] = value
			return true
		}
	}
	return false
}

// withMetadataOf returns o with the source's headers, metadata and tags wherever o has none of its own.
func withMetadataOf(ofSource, o minio.PutObjectOptions) minio.PutObjectOptions {
	o.ContentType = cmp.Or(o.ContentType, ofSource.ContentType)
	o.CacheControl = cmp.Or(o.CacheControl, ofSource.CacheControl)
	o.ContentDisposition = cmp.Or(o.ContentDisposition, ofSource.ContentDisposition)
	o.ContentEncoding = cmp.Or(o.ContentEncoding, ofSource.ContentEncoding)
	o.ContentLanguage = cmp.Or(o.ContentLanguage, ofSource.ContentLanguage)
	if len(o.UserMetadata) == 0 {
		o.UserMetadata = ofSource.UserMetadata
	}
	if len(o.UserTags) == 0 {
		o.UserTags = ofSource.UserTags
	}
	return o
}

// hasMetadata reports whether o sets a standard header or metadata of the user.
func hasMetadata(o minio.PutObjectOptions) bool {
	header := cmp.Or(o.ContentType, o.CacheControl, o.ContentDisposition, o.ContentEncoding, o.ContentLanguage)
	return header != "" || len(o.UserMetadata) > 0
}
