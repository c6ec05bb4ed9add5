package render

import "fmt"

// A member is a cluster whose pods and Services are routed to the other members of its group.
// These functions take its number, which is 0 for a cluster on its own.

// ServiceRange has the addresses of a cluster's Services.
func ServiceRange(member int) string { return serviceAddress(member, 0) + "/16" }

// ServiceIP is the address of a cluster's API server.
func ServiceIP(member int) string { return serviceAddress(member, 1) }

// DNSIP is the address of a cluster's CoreDNS.
func DNSIP(member int) string { return serviceAddress(member, 10) }

func serviceAddress(member, host int) string { return fmt.Sprintf("10.%d.0.%d", 96+member, host) }

// UplinkIP is the address of a member's node on its link to the other members.
func UplinkIP(member int) string { return fmt.Sprint("10.201.0.", member) }

// MemberRanges are the addresses that the other members route to a member.
func MemberRanges(member int) []string {
	return []string{ServiceRange(member), podRange(member), UplinkIP(member) + "/32"}
}
