locals {
  vpc_id = local.own_vpc ? aws_vpc.this[0].id : var.vpc_id
}

resource "aws_security_group" "server" {
  name_prefix = "${var.cluster}-server-"
  description = "Quorid servers of ${var.cluster}"
  vpc_id      = local.vpc_id
  tags        = { Name = "${var.cluster}-server" }

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_vpc_security_group_ingress_rule" "client" {
  for_each          = toset(var.client_cidrs)
  security_group_id = aws_security_group.server.id
  description       = "Clients, in TLS"
  ip_protocol       = "tcp"
  from_port         = local.client_port
  to_port           = local.client_port
  cidr_ipv4         = each.value
}

# Servers contact each other's client port for `quorid cluster status`. An operator may also work on one of them.
resource "aws_vpc_security_group_ingress_rule" "client_among_servers" {
  security_group_id            = aws_security_group.server.id
  description                  = "Client port, from the other servers"
  ip_protocol                  = "tcp"
  from_port                    = local.client_port
  to_port                      = local.client_port
  referenced_security_group_id = aws_security_group.server.id
}

resource "aws_vpc_security_group_ingress_rule" "peer" {
  security_group_id            = aws_security_group.server.id
  description                  = "The other servers, in TLS with certificates on both sides"
  ip_protocol                  = "tcp"
  from_port                    = local.peer_port
  to_port                      = local.peer_port
  referenced_security_group_id = aws_security_group.server.id
}

resource "aws_vpc_security_group_ingress_rule" "ssh" {
  for_each          = toset(var.ssh_cidrs)
  security_group_id = aws_security_group.server.id
  description       = "SSH for admins"
  ip_protocol       = "tcp"
  from_port         = 22
  to_port           = 22
  cidr_ipv4         = each.value
}

resource "aws_vpc_security_group_egress_rule" "among_servers" {
  security_group_id            = aws_security_group.server.id
  description                  = "The other servers"
  ip_protocol                  = "tcp"
  from_port                    = local.client_port
  to_port                      = local.peer_port
  referenced_security_group_id = aws_security_group.server.id
}

# Downloads of the program and of system updates. AWS's time service and DNS need no rule.
resource "aws_vpc_security_group_egress_rule" "download" {
  for_each          = toset(["80", "443"])
  security_group_id = aws_security_group.server.id
  description       = "Downloads and updates"
  ip_protocol       = "tcp"
  from_port         = tonumber(each.value)
  to_port           = tonumber(each.value)
  cidr_ipv4         = "0.0.0.0/0"
}

resource "aws_vpc_security_group_egress_rule" "additional" {
  for_each          = setsubtract([for port in var.egress_ports : tostring(port)], ["80", "443"])
  security_group_id = aws_security_group.server.id
  description       = "Email and other services"
  ip_protocol       = "tcp"
  from_port         = tonumber(each.value)
  to_port           = tonumber(each.value)
  cidr_ipv4         = "0.0.0.0/0"
}

resource "aws_security_group" "load_balancer" {
  count       = local.has_url ? 1 : 0
  name_prefix = "${var.cluster}-balancer-"
  description = "Load balancer of ${var.cluster}"
  vpc_id      = local.vpc_id
  tags        = { Name = "${var.cluster}-balancer" }

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_vpc_security_group_ingress_rule" "browsers" {
  for_each          = { for pair in setproduct(keys(local.listeners), var.browser_cidrs) : join(" ", pair) => pair }
  security_group_id = aws_security_group.load_balancer[0].id
  description       = "Browsers and apps"
  ip_protocol       = "tcp"
  from_port         = tonumber(each.value[0])
  to_port           = tonumber(each.value[0])
  cidr_ipv4         = each.value[1]
}

resource "aws_vpc_security_group_ingress_rule" "from_load_balancer" {
  for_each                     = local.balanced_ports
  security_group_id            = aws_security_group.server.id
  description                  = "Requests and health checks from the load balancer"
  ip_protocol                  = "tcp"
  from_port                    = tonumber(each.value)
  to_port                      = tonumber(each.value)
  referenced_security_group_id = aws_security_group.load_balancer[0].id
}

resource "aws_vpc_security_group_egress_rule" "to_servers" {
  for_each                     = local.balanced_ports
  security_group_id            = aws_security_group.load_balancer[0].id
  description                  = "Requests and health checks to the servers"
  ip_protocol                  = "tcp"
  from_port                    = tonumber(each.value)
  to_port                      = tonumber(each.value)
  referenced_security_group_id = aws_security_group.server.id
}

# `quorid doctor` requests the public URL at each server.
resource "aws_vpc_security_group_ingress_rule" "https_among_servers" {
  count                        = local.uses_acme ? 1 : 0
  security_group_id            = aws_security_group.server.id
  description                  = "HTTPS, from the other servers"
  ip_protocol                  = "tcp"
  from_port                    = 443
  to_port                      = 443
  referenced_security_group_id = aws_security_group.server.id
}

resource "aws_security_group" "connect" {
  count       = var.connect_endpoint ? 1 : 0
  name_prefix = "${var.cluster}-connect-"
  description = "EC2 Instance Connect endpoint of ${var.cluster}"
  vpc_id      = local.vpc_id
  tags        = { Name = "${var.cluster}-connect" }

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_vpc_security_group_egress_rule" "connect" {
  count                        = var.connect_endpoint ? 1 : 0
  security_group_id            = aws_security_group.connect[0].id
  description                  = "ssh to the servers"
  ip_protocol                  = "tcp"
  from_port                    = 22
  to_port                      = 22
  referenced_security_group_id = aws_security_group.server.id
}

resource "aws_vpc_security_group_ingress_rule" "ssh_from_endpoint" {
  count                        = var.connect_endpoint ? 1 : 0
  security_group_id            = aws_security_group.server.id
  description                  = "ssh through the EC2 Instance Connect endpoint"
  ip_protocol                  = "tcp"
  from_port                    = 22
  to_port                      = 22
  referenced_security_group_id = aws_security_group.connect[0].id
}
