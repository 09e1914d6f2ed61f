// What the list of users shows beside their names: their policies and groups.

import { text } from './xml.js';

/**
 * Returns two maps from the names of users: to their policies, and to their groups. It asks for the users of each
 * group and policy, because there are fewer of these than users.
 */
export async function rightsOfUsers(iam) {
  const policies = new Map(), groups = new Map();
  const add = (map, name, users) => users.forEach(user => map.set(user, [...map.get(user) ?? [], name].sort()));
  const [allPolicies, allGroups] = await Promise.all([
    iam.list('ListPolicies', 'Policies'), iam.names('ListGroups', 'Groups', 'GroupName')]);
  await Promise.all([
    ...allPolicies.filter(p => text(p, 'AttachmentCount') !== '0').map(async p => {
      const which = { PolicyArn: text(p, 'Arn'), PolicyUsageFilter: 'PermissionsPolicy' };
      add(policies, text(p, 'PolicyName'), await iam.names('ListEntitiesForPolicy', 'PolicyUsers', 'UserName', which));
    }),
    ...allGroups.map(async name =>
      add(groups, name, await iam.names('GetGroup', 'Users', 'UserName', { GroupName: name }))),
  ]);
  return { policies, groups };
}
