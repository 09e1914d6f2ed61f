package miniodisk

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/tinylib/msgp/msgp"
)

// bucketFormat begins the metadata of a bucket: a format and a version.
const bucketFormat = "\x01\x00\x01\x00"

var errSealed = errors.New("MinIO has encrypted its settings with a KMS key: " + importAdvice)

// document returns the content of one of MinIO's own objects, or nil if it has none.
func (o Object) document() ([]byte, error) {
	if len(o.Versions) == 0 {
		return nil, o.Err
	}
	content := o.Versions[0].Read(o.Versions[0].Parts...)
	defer content.Close()
	return io.ReadAll(io.LimitReader(content, maxFile))
}

// decodeJSON parses the document, and leaves value alone if there is none.
func (o Object) decodeJSON(value any) error {
	text, err := o.document()
	if text == nil || err != nil {
		return err
	}
	if !json.Valid(text) { // it has passed its checksum
		return inFile(o.Versions[0].dir, errSealed)
	}
	return inFile(o.Versions[0].dir, json.Unmarshal(text, value))
}

func (f Folder) serverConfig() Object { return f.Object(SystemFolder, "config/config.json") }

func (f Folder) bucketMetadata(bucket string) Object {
	return f.Object(SystemFolder, "buckets/"+bucket+"/.metadata.bin")
}

// BucketSettings returns the documents of a bucket by the query parameters of S3, such as "lifecycle", and its "quota".
func (f Folder) BucketSettings(bucket string) (map[string][]byte, error) {
	o := f.bucketMetadata(bucket)
	stored, err := o.document()
	if stored == nil || err != nil {
		return nil, err
	}
	rest, isKnown := bytes.CutPrefix(stored, []byte(bucketFormat))
	d := decoder{rest: rest}
	if !isKnown {
		d.fail("it has an unknown format")
	}
	names := map[string]string{
		"PolicyConfigJSON": "policy", "NotificationConfigXML": "notification", "LifecycleConfigXML": "lifecycle",
		"ObjectLockConfigXML": "object-lock", "VersioningConfigXML": "versioning", "EncryptionConfigXML": "encryption",
		"TaggingConfigXML": "tagging", "QuotaConfigJSON": "quota", "ReplicationConfigXML": "replication",
	}
	settings := map[string][]byte{}
	for field := range d.fields {
		if name := names[field]; name != "" {
			settings[name] = d.bytes()
		} else if field == "LockEnabled" && decode(&d, msgp.ReadBoolBytes) {
			d.fail("it has an object lock in an old format")
		}
	}
	maps.DeleteFunc(settings, func(_ string, doc []byte) bool { return len(doc) == 0 })
	return settings, inFile(o.Versions[0].dir, d.err)
}

// serverSettings are the settings of "mc admin config set" on which clients, other services or a protection depend.
// A subsystem that ends with an underscore stands for several.
var serverSettings = []struct{ subsystem, key, byDefault string }{
	{"api", "root_access", "on"},
	{"api", "cors_allow_origin", "*"},
	{"site", "region", "us-east-1"},
	{"region", "name", "us-east-1"},
	{"policy_", "url", ""},
	{"audit_", "enable", "off"},
	{"notify_", "enable", "off"},
	{"lambda_", "enable", "off"},
	{"identity_openid", "config_url", ""},
	{"identity_ldap", "server_addr", ""},
	{"identity_plugin", "url", ""},
	{"etcd", "endpoints", ""},
}

// RegionVariable is the current one of MinIO's three names for the region.
const RegionVariable = "MINIO_SITE_REGION"

// ServerSettings returns those of the serverSettings that are in use, by the names of their variables, such as
// MINIO_NOTIFY_WEBHOOK_ENABLE_primary. Only the region comes with "=" and its value, because others may be secret.
func (f Folder) ServerSettings() (variables []string, _ error) {
	var config map[string]map[string][]struct{ Key, Value string }
	err := f.serverConfig().decodeJSON(&config)
	for subsystem, targets := range config {
		for target, pairs := range targets {
			values := map[string]string{}
			if len(pairs) > 0 {
				values["enable"] = "on" // unless it says otherwise
			}
			for _, pair := range pairs {
				values[pair.Key] = pair.Value
			}
			for _, s := range serverSettings {
				applies := strings.HasPrefix(subsystem, s.subsystem) && values["enable"] != "off"
				isChanged := values[s.key] != "" && values[s.key] != s.byDefault
				if applies && isChanged {
					name := strings.ToUpper("MINIO_"+subsystem+"_"+s.key) + "_" + target
					name = strings.TrimSuffix(name, "__") // the default target is "_"
					if s.byDefault == "us-east-1" {
						name = RegionVariable + "=" + values[s.key]
					}
					variables = append(variables, name)
				}
			}
		}
	}
	slices.Sort(variables)
	return variables, err
}
