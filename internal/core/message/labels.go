package message

// RequiredRolesLabel is a framework's label that counts the roles, from the first, that it cannot do
// without. A master leaves out those of the others that the access policy denies.
const RequiredRolesLabel = "meros.required-roles"
