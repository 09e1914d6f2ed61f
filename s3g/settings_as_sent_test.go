package s3g_test

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Terraform writes a setting, and reads it until the answer equals what it has sent. So the documents below have
// their lists in an order that no sorting would produce.

func xmlTags(keys ...string) (tags string) {
	for _, key := range keys {
		tags += "<Tag><Key>" + key + "</Key><Value>of " + key + "</Value></Tag>"
	}
	return tags
}

func groupGrant(group, permission string) string {
	return `<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group"><URI>` + group +
		"</URI></Grantee><Permission>" + permission + "</Permission></Grant>"
}

// settingsToSend returns a document for each query parameter with which a setting of "bucket" is written and read.
// owner is the element Owner of the bucket's ACL.
func settingsToSend(owner string) map[string]string {
	return map[string]string{
		"acl": "<AccessControlPolicy>" + owner + "<AccessControlList>" + groupGrant(identity.AuthenticatedUsers, "WRITE") +
			groupGrant(identity.AllUsers, "READ") + groupGrant(identity.AuthenticatedUsers, "READ_ACP") +
			"</AccessControlList></AccessControlPolicy>",
		"policy": `{"Statement": [{"Sid":"z","Resource":["arn:aws:s3:::bucket/z","arn:aws:s3:::bucket/a"],"Effect":"Deny",
			"Principal":"*","Action":["s3:PutObject","s3:GetObject"]}], "Version":"2012-10-17"}`,
		"publicAccessBlock": `<PublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls>
			<IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>true</BlockPublicPolicy>
			<RestrictPublicBuckets>false</RestrictPublicBuckets></PublicAccessBlockConfiguration>`,
		"ownershipControls": "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>",
		"encryption": `<ServerSideEncryptionConfiguration><Rule><BucketKeyEnabled>true</BucketKeyEnabled>
			<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>
			<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>
			</Rule></ServerSideEncryptionConfiguration>`,
		"cors": `<CORSConfiguration><CORSRule><ID>m</ID><AllowedMethod>POST</AllowedMethod><AllowedMethod>PUT</AllowedMethod>
			<AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://Z.example</AllowedOrigin><AllowedOrigin>https://a.example</AllowedOrigin>
			<AllowedHeader>X-Z</AllowedHeader><AllowedHeader>x-a</AllowedHeader><ExposeHeader>x-z</ExposeHeader><ExposeHeader>ETag</ExposeHeader>
			<MaxAgeSeconds>0</MaxAgeSeconds></CORSRule>
			<CORSRule><ID>a</ID><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>`,
		"versioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
		"object-lock": `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>
			<Mode>GOVERNANCE</Mode><Days>365</Days></DefaultRetention></Rule></ObjectLockConfiguration>`,
		"tagging": "<Tagging><TagSet>" + xmlTags("m", "z", "A") + "</TagSet></Tagging>",
		// The first rule is as Terraform's AWS provider 6.46 sends it.
		"lifecycle": `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Rule><Expiration><Days>90</Days></Expiration>
			<Filter><And><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><Prefix>log/</Prefix><Tag><Key>rule</Key><Value>log</Value></Tag>
			<Tag><Key>autoclean</Key><Value>true</Value></Tag></And></Filter><ID>log</ID><Status>Enabled</Status></Rule>
			<Rule><ID>z</ID><Status>Disabled</Status><Filter><And>` + xmlTags("m", "z", "a") + `</And></Filter>
			<Expiration><Date>2030-01-01T00:00:00.000Z</Date></Expiration></Rule>
			<Rule><ID>no filter</ID><Status>Enabled</Status><Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration></Rule>
			<Rule><ID>a</ID><Status>Enabled</Status><Prefix></Prefix><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`,
		"website": `<WebsiteConfiguration><IndexDocument><Suffix>Index.html</Suffix></IndexDocument><RoutingRules>
			<RoutingRule><Condition><KeyPrefixEquals>z/</KeyPrefixEquals></Condition><Redirect><ReplaceKeyPrefixWith></ReplaceKeyPrefixWith></Redirect></RoutingRule>
			<RoutingRule><Condition><KeyPrefixEquals>a/</KeyPrefixEquals></Condition><Redirect><HostName>A.example</HostName></Redirect></RoutingRule>
			</RoutingRules></WebsiteConfiguration>`,
		"notification": notificationDoc(
			queue("z", "q", onRemove+onCreate+keyFilter("Suffix", ".jpg", "Prefix", "in/")),
			queue("a", "q", onCreate+keyFilter("prefix", "out/", "suffix", "")),
			"<TopicConfiguration><Id>m</Id><Topic>arn:aws:sns:us-east-1:1234:q</Topic><Event>s3:ObjectTagging:*</Event></TopicConfiguration>"),
		"logging": `<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket><TargetPrefix></TargetPrefix>
			<TargetObjectKeyFormat><SimplePrefix/></TargetObjectKeyFormat></LoggingEnabled></BucketLoggingStatus>`,
		"replication": `<ReplicationConfiguration><Role>arn:aws:iam::000000000000:role/r</Role>
			<Rule><ID>z</ID><Priority>1</Priority><Status>Disabled</Status><Filter><And>` + xmlTags("m", "z", "a") + `</And></Filter>
			<Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule>
			<Rule><ID>a</ID><Priority>2</Priority><Status>Disabled</Status><Filter/>
			<Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule></ReplicationConfiguration>`,
	}
}

// xmlElement is any element of XML.
type xmlElement struct {
	XMLName  xml.Name
	Text     string       `xml:",chardata"`
	Children []xmlElement `xml:",any"`
}

// String describes the element as an SDK sees it: children with the same name are a list, and keep their order.
func (e xmlElement) String() string {
	if len(e.Children) == 0 {
		return fmt.Sprintf("%s=%q", e.XMLName.Local, e.Text)
	}
	byName := func(a, b xmlElement) int { return cmp.Compare(a.XMLName.Local, b.XMLName.Local) }
	return fmt.Sprint(e.XMLName.Local, slices.SortedStableFunc(slices.Values(e.Children), byName))
}

// checkSetting compares a setting of "bucket" with a document. JSON must have the same bytes.
func checkSetting(t *testing.T, url, query, want string) {
	t.Helper()
	_, got := expect(t, "GET", url+"/bucket?"+query, "", 200, "")
	describe := func(doc string) string {
		var root xmlElement
		if xml.Unmarshal([]byte(doc), &root) != nil {
			return doc
		}
		return root.String()
	}
	if describe(got) != describe(want) {
		t.Errorf("?%s:\n got %s\nwant %s", query, describe(got), describe(want))
	}
}

// settingsOfRoutes returns the query parameters of the settings of AWS that the route table can write and read.
func settingsOfRoutes() (queries []string) {
	has := func(method, sub string) bool {
		return slices.ContainsFunc(s3g.Routes(), func(r s3g.Route) bool {
			return r.Level == "bucket" && r.Implemented && r.Method == method && r.Sub == sub
		})
	}
	for _, r := range s3g.Routes() {
		ofAWS := r.Sub != "" && !strings.HasPrefix(r.Sub, "ozone-")
		if ofAWS && has("PUT", r.Sub) && has("GET", r.Sub) {
			queries = append(queries, r.Sub)
		}
	}
	slices.Sort(queries)
	return slices.Compact(queries)
}

func TestSettingsComeBackAsSent(t *testing.T) {
	options := []ozonetest.Option{
		ozonetest.DataDir(t.TempDir()),
		ozonetest.Set("mini.om.notification.targets", "q=file:"+filepath.Join(t.TempDir(), "events")),
	}
	cluster := ozonetest.Start(t, options...)
	url := cluster.Endpoint()
	expect(t, "PUT", url+"/logs", "", 200, "")
	expect(t, "PUT", url+"/bucket", "", 200, "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	target := client.TargetAddress{URL: "http://127.0.0.1:1", Bucket: "copy", AccessKey: "key", Secret: "secret"}
	if _, err := standalone.ClientOf(cluster).SetTarget(t.Context(), client.S3Bucket("bucket"), 0, target); err != nil {
		t.Fatal(err)
	}
	_, acl := expect(t, "GET", url+"/bucket?acl", "", 200, "")
	sent := settingsToSend("<Owner>" + between(acl, "<Owner>", "</Owner>") + "</Owner>")

	queries := settingsOfRoutes()
	if len(queries) != len(sent) {
		t.Fatalf("got %d documents to send, want one for each of %q", len(sent), queries)
	}
	for _, query := range queries {
		doc := sent[query]
		if status, _, body := ask(t, "PUT", url+"/bucket?"+query, doc, "Content-MD5", digestOf(doc)); status/100 != 2 {
			t.Fatalf("PUT ?%s: got %d %s, want success", query, status, body)
		}
		checkSetting(t, url, query, doc)
	}

	if err := cluster.Close(); err != nil {
		t.Fatal(err)
	}
	url = ozonetest.Start(t, options...).Endpoint()
	for _, query := range queries {
		checkSetting(t, url, query, sent[query])
	}
}

// Stored rules may lack the order of a lifecycle rule's tags, and the names in the filter of a notification.
func TestSettingsWithoutTheirSpelling(t *testing.T) {
	cluster := ozonetest.Start(t, ozonetest.Set("mini.om.notification.targets", "q=file:"+filepath.Join(t.TempDir(), "events")))
	expect(t, "PUT", cluster.Endpoint()+"/bucket", "", 200, "")
	for _, tc := range []struct {
		kind   string
		stored proto.Message
		want   string
	}{
		{
			client.DocumentLifecycle,
			&ompb.Lifecycle{Rules: []*ompb.LifecycleRule{
				{Id: "r", Enabled: true, ExpireDays: 9, FilterAnd: true, Tags: map[string]string{"z": "of z", "a": "of a"}},
			}},
			enabledRule("<ID>r</ID><Filter><And>" + xmlTags("a", "z") + "</And></Filter>" + expire("<Days>9</Days>")),
		},
		{
			client.DocumentNotification,
			&ompb.Notification{Targets: []*ompb.NotificationTarget{
				{Id: "r", Kind: "Queue", Arn: "arn:ozone:s3:::q", Events: []string{"s3:ObjectCreated:*"}, Suffix: ".jpg"},
			}},
			notificationDoc(queue("r", "q", onCreate+keyFilter("suffix", ".jpg"))),
		},
	} {
		content, err := proto.Marshal(tc.stored)
		if err != nil {
			t.Fatal(err)
		}
		change := client.BucketChange{Document: &client.Document{Kind: tc.kind, Content: content}}
		if _, err := standalone.ClientOf(cluster).SetBucket(t.Context(), client.S3Bucket("bucket"), change, ""); err != nil {
			t.Fatal(err)
		}
		checkSetting(t, cluster.Endpoint(), tc.kind, tc.want)
	}
}
