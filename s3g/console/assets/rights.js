// What the signed-in user may do. The gateway answers by the rules that decide requests, and the pages leave out the
// controls for everything else.

/** The action that changes each setting of a bucket. */
export const settingActions = {
  'versioning': 's3:PutBucketVersioning', 'policy': 's3:PutBucketPolicy', 'lifecycle': 's3:PutLifecycleConfiguration',
  'encryption': 's3:PutEncryptionConfiguration', 'cors': 's3:PutBucketCORS', 'notification': 's3:PutBucketNotification',
  'object-lock': 's3:PutBucketObjectLockConfiguration', 'publicAccessBlock': 's3:PutBucketPublicAccessBlock',
  'ownershipControls': 's3:PutBucketOwnershipControls', 'tagging': 's3:PutBucketTagging', 'acl': 's3:PutBucketAcl',
  'ozone-history': 'admin:SetBucketHistory', 'ozone-quota': 'admin:SetBucketQuota',
  'ozone-replication': 'admin:ConfigUpdate',
};

/** The page with the settings is offered to those who have one of these actions. */
export const settingsPageActions = ['s3:GetBucketPolicy', 's3:DeleteBucket', ...Object.values(settingActions)];

const storeActions = [
  's3:CreateBucket', 'admin:Decommission', 'admin:ServerTrace', 'iam:ListUsers', 'iam:ListAccessKeys',
];

const identityActions = [
  ...['User', 'Group', 'Role', 'Policy', 'AccessKey'].flatMap(kind => [`iam:Create${kind}`, `iam:Delete${kind}`]),
  ...['User', 'Group', 'Role'].flatMap(kind => ['Attach', 'Detach', 'Put', 'Delete'].map(v => `iam:${v}${kind}Policy`)),
  'iam:UpdateAccessKey', 'iam:AddUserToGroup', 'iam:RemoveUserFromGroup', 'iam:UpdateAssumeRolePolicy',
  'iam:CreatePolicyVersion', 'admin:GetPolicy',
];

const bucketActions = [
  ...settingsPageActions, 's3:GetObject', 's3:PutObject', 's3:DeleteObject', 's3:DeleteObjectVersion',
  's3:ListBucketVersions', 's3:GetObjectTagging', 's3:PutObjectTagging', 's3:PutObjectLegalHold',
  'ozone:ReadHistory', 'ozone:Undo', 'admin:SetBucketTarget', 'iam:CreateAccessKey',
];

/** Returns the actions that the user may be able to perform on a page. */
export async function rightsOn(app, { bucket = '', prefix = '' }, signal) {
  const actions = [...storeActions, ...bucket ? bucketActions : identityActions];
  if (!app.secure) return actions;
  if (app.visitor) return ['s3:GetObject'];
  const query = { 'ozone-rights': '', bucket, prefix, actions: actions.join(' ') };
  return app.s3.json({ query, signal }).catch(() => actions); // the page's own requests will show the error
}
