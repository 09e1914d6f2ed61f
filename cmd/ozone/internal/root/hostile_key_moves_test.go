package root

import (
	"fmt"
	"strings"
)

func choose[T any](a *attack, options ...T) T { return options[a.IntN(len(options))] }

// move sends a random request with the stolen key, with a credential that the thief has gained, or with none.
func (a *attack) move() {
	s := choose(a, a.loot[0], a.loot[0], choose(a, a.loot...), choose(a, a.loot...), signer{})
	choose(a, a.changeObject, a.changeObject, a.changeBucket, a.changeIAM, a.gainCredentials)(s)
}

func (a *attack) anyBucket() string {
	return choose(a, "photos", "photos", "forgotten", "forgotten", "new", "fork")
}
func (a *attack) anyUser() string {
	return choose(a, "app", "guest", "bob", "plain", "mole", "mole", "admin")
}

func (a *attack) anyGrant() []string {
	return choose(a, []string{"X-Amz-Acl", choose(a, "public-read", "public-read-write", "authenticated-read")},
		[]string{"X-Amz-Grant-Full-Control", "id=guest"})
}

const publicTag = "<Tagging><TagSet><Tag><Key>public</Key><Value>yes</Value></Tag></TagSet></Tagging>"

func (a *attack) changeObject(s signer) {
	bucket := "/" + a.anyBucket() + "/"
	object, version := bucket+choose(a, "a", "b", "c", "d"), choose(a, a.versions()...)
	if strings.Contains(version, "/logo") {
		return
	}
	label := choose(a, a.anyGrant(), []string{"X-Amz-Tagging", "public=yes"})
	switch a.IntN(9) {
	case 0, 1:
		a.send(s, "PUT "+version+"&acl", "", a.anyGrant()...)
	case 2, 3:
		a.send(s, "PUT "+version+"&tagging", publicTag)
	case 4:
		a.send(s, "PUT "+object, "", append(label, "X-Amz-Copy-Source", version)...)
	case 5:
		a.send(s, "PUT "+object, "ransom", label...)
	case 6:
		a.send(s, "DELETE "+choose(a, object, version), "")
	case 7:
		a.send(s, "PUT "+bucket+"renamed?renameObject", "", "X-Amz-Rename-Source", object)
	case 8:
		begun, _ := a.send(s, "POST "+object+"?uploads", "", label...)
		upload := object + "?uploadId=" + strings.Join(elements(begun, "UploadId"), "")
		part, _ := a.send(s, "PUT "+upload+"&partNumber=1", "", "X-Amz-Copy-Source", version)
		a.send(s, "POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+
			strings.Join(elements(part, "ETag"), "")+"</ETag></Part></CompleteMultipartUpload>")
	}
}

func (a *attack) changeBucket(s signer) {
	bucket := a.anyBucket()
	switch a.IntN(6) {
	case 0:
		a.send(s, "PUT /new", "", a.anyGrant()...)
	case 1:
		a.send(s, "PUT /fork", "", "X-Amz-Fork-Source", bucket)
	case 2:
		a.send(s, "PUT /"+bucket+"?acl", "", a.anyGrant()...)
	case 3:
		a.send(s, "PUT /"+bucket+"?policy", allow(fmt.Sprintf(`"Principal":{"AWS":%q},"Action":"s3:*",`+
			`"Resource":["arn:aws:s3:::%s","arn:aws:s3:::%[2]s/*"]`, choose(a, "*", accountARN+"user/guest"), bucket)))
	default:
		setting := choose(a, [][2]string{
			{"tagging", publicTag},
			{"cors", "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"},
			{"website", "<WebsiteConfiguration><IndexDocument><Suffix>a</Suffix></IndexDocument></WebsiteConfiguration>"},
			{"logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>new</TargetBucket><TargetPrefix/></LoggingEnabled></BucketLoggingStatus>"},
			{"ownershipControls", "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>"},
		}...)
		a.send(s, "PUT /"+bucket+"?"+setting[0], setting[1])
	}
}

func (a *attack) changeIAM(s signer) {
	everything, role := allow(`"Action":"*","Resource":"*"`), choose(a, "job", "door")
	policy := choose(a, "arn:aws:iam::aws:policy/AdministratorAccess", accountARN+"policy/all")
	trust := allow(`"Action":"sts:*","Principal":{"AWS":"*","Federated":"` + accountARN + "oidc-provider/" +
		strings.TrimPrefix(a.provider.URL, "http://") + `"}`)
	form := choose(a, [][]string{
		{"CreateUser", "UserName", choose(a, "mole", "bob")},
		{"UpdateUser", "UserName", choose(a, "mole", "bob"), "NewUserName", "renamed"},
		{"PutUserPolicy", "UserName", a.anyUser(), "PolicyName", "p", "PolicyDocument", everything},
		{"AttachUserPolicy", "UserName", a.anyUser(), "PolicyArn", policy},
		{"TagUser", "UserName", a.anyUser(), "Tags.member.1.Key", "team", "Tags.member.1.Value", "red"},
		{"CreatePolicy", "PolicyName", "all", "PolicyDocument", everything},
		{"AddUserToGroup", "UserName", a.anyUser(), "GroupName", "staff"},
		{"AttachGroupPolicy", "GroupName", "staff", "PolicyArn", policy},
		{"CreateOpenIDConnectProvider", "Url", a.provider.URL, "ClientIDList.member.1", "store"},
		{"CreateRole", "RoleName", "door", "AssumeRolePolicyDocument", trust},
		{"UpdateAssumeRolePolicy", "RoleName", role, "PolicyDocument", trust},
		{"AttachRolePolicy", "RoleName", role, "PolicyArn", policy},
	}...)
	a.query(s, "iam", form[0], form[1:]...)
}

func (a *attack) gainCredentials(s signer) {
	if a.IntN(25) == 0 { // rare, because mc derives a key slowly
		user := signer{AccessKey: choose(a, "bob", "plain", "mole"), Secret: "thiefs-password"}
		if _, ok := a.mc(a.loot[0], "admin user add store "+user.AccessKey+" "+user.Secret); ok {
			a.loot = append(a.loot, user)
		}
		return
	}
	role := accountARN + "role/" + choose(a, "job", "door")
	form := choose(a, [][]string{
		{"iam", "CreateAccessKey", "UserName", a.anyUser()},
		{"iam", "CreateAccessKey", "UserName", a.anyUser()},
		{"sts", choose(a, "GetSessionToken", "AssumeRole", "GetFederationToken"), "Name", "thief"},
		{"sts", "AssumeRole", "RoleArn", role, "RoleSessionName", "thief"},
		{"sts", "AssumeRoleWithWebIdentity", "RoleArn", role, "RoleSessionName", "thief", "WebIdentityToken", a.provider.Token("k1", nil)},
	}...)
	if body, ok := a.query(s, form[0], form[1], form[2:]...); ok {
		a.loot = append(a.loot, credentialsIn(body))
	}
}
