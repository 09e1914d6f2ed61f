package buckets

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// Accepted rules stay the same when they are stored in om and converted to XML.
func FuzzLifecycle(f *testing.F) {
	for _, doc := range []string{
		`<LifecycleConfiguration><Rule><ID>a</ID><Prefix>p</Prefix><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`,
		`<LifecycleConfiguration><Rule><Filter><And><Prefix>p</Prefix><Tag><Key>k</Key><Value>v</Value></Tag><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></And></Filter><Status>Disabled</Status><NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>`,
		`<LifecycleConfiguration><Rule><ID>é</ID><Filter/><Status>Enabled</Status><Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration><AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>`,
		`<LifecycleConfiguration><Rule><Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter><Status>Enabled</Status><NoncurrentVersionExpiration><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>`,
	} {
		f.Add(doc)
	}
	read := func(doc []byte) (*expiration.Config, error) {
		x := new(s3xml.LifecycleConfiguration)
		if err := s3xml.Unmarshal(doc, x); err != nil {
			return nil, err
		}
		return lifecycleRules(x)
	}
	f.Fuzz(func(t *testing.T, doc string) {
		c, err := read([]byte(doc))
		if err != nil {
			return
		}
		content, err := expiration.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		kept, err := expiration.Decode(content)
		if err != nil {
			t.Fatal(err)
		}
		again, err := read(s3xml.Marshal(lifecycleDocument(kept)))
		if err != nil {
			t.Fatalf("reading %+v again: %v", c, err)
		}
		if !proto.Equal(c, again) {
			t.Fatalf("written and read: got %+v, want %+v", again, c)
		}
	})
}

func FuzzNotification(f *testing.F) {
	for _, doc := range []string{
		`<NotificationConfiguration/>`,
		`<NotificationConfiguration><QueueConfiguration><Id>a</Id><Queue>arn:ozone:s3:::q</Queue><Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule><Name>Suffix</Name><Value>.jpg</Value></FilterRule></S3Key></Filter></QueueConfiguration></NotificationConfiguration>`,
		`<NotificationConfiguration><TopicConfiguration><Topic>arn:aws:sns:r:1:t</Topic><Event>s3:ObjectRemoved:Delete</Event></TopicConfiguration><CloudFunctionConfiguration><CloudFunction>arn:aws:lambda:r:1:f</CloudFunction><Event>s3:ObjectAcl:Put</Event></CloudFunctionConfiguration></NotificationConfiguration>`,
	} {
		f.Add(doc)
	}
	read := func(doc []byte) (*notification.Config, error) {
		x := new(s3xml.NotificationConfiguration)
		if err := s3xml.Unmarshal(doc, x); err != nil {
			return nil, err
		}
		return notificationRules(x)
	}
	f.Fuzz(func(t *testing.T, doc string) {
		c, err := read([]byte(doc))
		if err != nil {
			return
		}
		content, err := notification.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		kept, err := notification.Decode(content)
		if err != nil {
			t.Fatal(err)
		}
		again, err := read(s3xml.Marshal(notificationDocument(kept)))
		if err != nil {
			t.Fatalf("reading %+v again: %v", c, err)
		}
		if !proto.Equal(c, again) {
			t.Fatalf("written and read: got %+v, want %+v", again, c)
		}
	})
}

func TestVolumeFor(t *testing.T) {
	long := strings.Repeat("k", 100)
	for key, want := range map[string]string{
		"thisisakey": "s3thisisakey", "ThisIsAKey": "s3thisisakey", "AKIAIOSFODNN7EXAMPLE": "s3akiaiosfodnn7example",
		"": AnonymousVolume, "a": "s3a", "a.b-c": "s3a.b-c",
	} {
		if got := VolumeFor(key); got != want {
			t.Errorf("%q: %q, want %q", key, got, want)
		}
	}
	seen := map[string]string{}
	for _, key := range []string{long, long + "k", "anonymous", "user@EXAMPLE.COM", "user@example.org", "a b", "a_b", "-", "é", "a..b", "a-", "testuser/s3g@REALM"} {
		v := VolumeFor(key)
		switch {
		case !bucketname.Valid(v):
			t.Errorf("%q: got the volume %q, want a valid name", key, v)
		case v != VolumeFor(key):
			t.Errorf("%q: got the volume %q and then %q, want the same", key, v, VolumeFor(key))
		case v == AnonymousVolume:
			t.Errorf("%q: got the volume %q, which is that of anonymous callers", key, v)
		case seen[v] != "":
			t.Errorf("%q: got the volume %q, which %q has too", key, v, seen[v])
		}
		seen[v] = key
	}
	// The mapping must never change.
	if got := VolumeFor("user@EXAMPLE.COM"); got != "s3userexamplecom-bfa352c7e2ce192d" {
		t.Error(got)
	}
}
