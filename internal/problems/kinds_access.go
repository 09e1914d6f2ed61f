// Problems of certificates, credentials and the services that provide them.

package problems

// The kinds of this file.
const (
	CertificatesExpired   Kind = "certificates-expired"
	CertificatesExpiring  Kind = "certificates-expiring"
	HTTPSLost             Kind = "https-lost"
	RootKeysEnded         Kind = "root-keys-ended"
	VaultAccessExpiring   Kind = "vault-access-expiring"
	AccessKeysExpiring    Kind = "access-keys-expiring"
	SecretsUnreadable     Kind = "secrets-unreadable"
	RootCredentialsDiffer Kind = "root-credentials-differ"
	SignOnFailing         Kind = "sign-on-failing"
)

var accessEntries = [...]Entry{{
	Kind:     CertificatesExpired,
	Severity: Error,
	Title:    "TLS certificates have expired",
	Meaning:  "Clients refuse to connect to these servers.",
	Advice:   Say("Replace the files. Servers load new certificates without a restart."),
}, {
	Kind:     CertificatesExpiring,
	Severity: Warning,
	Title:    "TLS certificates expire soon",
	Meaning:  "After that, clients refuse to connect to these servers.",
	Advice:   Say("Replace the files. Servers load new certificates without a restart."),
}, {
	Kind:     HTTPSLost,
	Severity: Warning,
	Title:    "The store has started without HTTPS, which it used before",
	Meaning:  "Clients that use HTTPS fail, and the others send their data unencrypted.",
	Advice: Say("Install the certificate again (docs/guides/https.md), and restart. If you want plain HTTP, run: "+
		"%s", Command("ozone admin forget-https")),
}, {
	Kind:     RootKeysEnded,
	Severity: Warning,
	Title:    "New root credentials have disabled access keys of root",
	Meaning:  "Programs that use these keys are refused. After a break-in, the attacker may know or own the keys.",
	Advice: Say("Enable those that you trust with %q, and delete each other one with %q. To enable the keys of a "+
		"former name of root, first restart with that MINIO_ROOT_USER.",
		Command("ozone mc admin user svcacct enable ALIAS KEY..."),
		Command("ozone mc admin user svcacct rm ALIAS KEY")),
}, {
	Kind:     VaultAccessExpiring,
	Severity: Warning,
	Title:    "Access to Vault expires soon",
	Meaning:  "Without Vault, objects with aws:kms cannot be read or written.",
	Advice: Say("Write a new token into the file: a periodic one with Vault's default policy is renewed for ever. " +
		"Replace a certificate in Vault. The gateways need no restart."),
}, {
	Kind:     AccessKeysExpiring,
	Severity: Warning,
	Title:    "Access keys expire soon, or have expired",
	Meaning:  "Programs that use an expired key are refused.",
	Advice:   Say("Give these programs new keys, and delete the old keys. Or change when the keys expire."),
}, {
	Kind:     SecretsUnreadable,
	Severity: Warning,
	Counts:   "access key",
	Title:    "without a usable secret",
	Meaning: "The secrets were encrypted with a secret.key that the metadata server no longer has, so requests " +
		"with these access keys fail.",
	Advice: Say("Put the old key back, as a further line of secret.key, and restart. If the key is lost, give the "+
		"users new secrets: %s, then %s. Replace access keys of IAM users.",
		Command("ozone s3 revokesecret -u NAME"), Command("ozone s3 getsecret -u NAME")),
}, {
	Kind:     RootCredentialsDiffer,
	Severity: Warning,
	Title:    "The gateways have different root credentials",
	Meaning: "Each gateway accepts only its own, so some requests of root fail, and an old password still " +
		"works.",
	Advice: Say("Give all gateways the same MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, or the same settings " +
		"mini.s3g.root.*, and restart the changed ones one at a time."),
}, {
	Kind:     SignOnFailing,
	Severity: Warning,
	Title:    "The identity provider is unreachable or rejects this store",
	Meaning:  "People and programs cannot use single sign-on. Existing sessions and access keys still work.",
	Advice: Say("Repair the provider. Or correct the config URL, the client id and the client secret " +
		"(MINIO_IDENTITY_OPENID_* or mini.s3g.openid.*), or copy a private certificate to certs/CAs, and " +
		"restart the gateways."),
}}
