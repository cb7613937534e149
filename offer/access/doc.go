// Package access decides who may do what in a cluster.
//
// An [Authenticator] turns a request into a [Principal]. An [Authorizer] says whether a principal may
// perform an [Action] on an [Object]. A [Checker] applies both to HTTP requests and writes the audit
// log; handlers behind it call [Allow] before they act and [Can] to filter what they show.
//
// See docs/access.md.
//
// # Fixed and shared caps
//
// Some caps are fixed. A tenant may have 16 requests in flight at the console, 250 changes at
// Marathon, 256 operator calls, and 2 requests for large answers such as /state. It may pause 250
// names in each launcher.
//
// Tenants also share three things, so a tenant can be refused below its own cap:
//
//   - Jobs in a launcher. Tenants share 160 MiB, and each must leave as much free as it takes. The
//     first four to fill their shares get 64, 48, 24 and 12 MiB. These sizes scale with the store's
//     limit, and the launcher's memory is shared likewise. With a store_mib of 128, a tenant gets
//     half of the memory for submissions, and with 224 seven eighths.
//   - Tunnels. Beyond a quarter of the tunnels, a tenant's members together must leave as many free
//     as they hold.
//   - Service names. A tenant gets no new name while Marathon has 2,000 running apps. For other
//     frameworks the limit is 1,500 names, and a tenant's jobs in a launcher get none.
package access
