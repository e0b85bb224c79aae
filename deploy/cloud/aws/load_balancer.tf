# The public URL. With ACME, the load balancer passes TCP through, and the servers terminate TLS. With a certificate from
# ACM, it terminates TLS and opens its own TLS connection to the client port.

locals {
  has_url     = var.url != null
  is_public   = local.has_url && !var.internal
  uses_acme   = local.has_url && var.acme_agree_tos
  public_host = local.has_url ? trimprefix(var.url, "https://") : null

  # The servers' port for each port of the load balancer.
  listeners = !local.has_url ? {} : local.uses_acme ? { "443" = 443, "80" = 80 } : { "443" = local.client_port }
  protocol  = local.uses_acme ? "TCP" : "TLS"

  balanced_ports = toset(local.has_url ? [for port in concat(values(local.listeners), [local.client_port]) : tostring(port)] : [])

  health_check = { interval = 5, threshold = 2 }

  load_balancer_cidrs = concat(
    [for subnet in aws_subnet.load_balancer : subnet.cidr_block],
    data.aws_subnet.load_balancer[*].cidr_block,
  )
}

data "aws_subnet" "load_balancer" {
  count  = local.own_vpc ? 0 : length(var.load_balancer_subnet_ids)
  id     = var.load_balancer_subnet_ids[count.index]
  vpc_id = var.vpc_id
}

# The load balancer has its own subnets, so that it cannot take the address of a server that is being replaced.
resource "aws_subnet" "load_balancer" {
  for_each          = local.own_vpc && local.has_url ? local.servers : {}
  vpc_id            = aws_vpc.this[0].id
  cidr_block        = local.subnet_cidrs[4 + each.value]
  availability_zone = local.places[each.key].zone
  tags              = { Name = "${var.cluster}-${each.key}-balancer" }
}

resource "aws_route_table" "load_balancer" {
  count  = local.own_vpc && local.is_public ? 1 : 0
  vpc_id = aws_vpc.this[0].id
  tags   = { Name = "${var.cluster}-balancer" }
}

resource "aws_route" "load_balancer_out" {
  count                  = local.own_vpc && local.is_public ? 1 : 0
  route_table_id         = aws_route_table.load_balancer[0].id
  destination_cidr_block = "0.0.0.0/0"
  gateway_id             = aws_internet_gateway.this[0].id
}

resource "aws_route_table_association" "load_balancer" {
  for_each       = local.own_vpc && local.is_public ? local.servers : {}
  subnet_id      = aws_subnet.load_balancer[each.key].id
  route_table_id = aws_route_table.load_balancer[0].id
}

resource "aws_lb" "this" {
  count              = local.has_url ? 1 : 0
  load_balancer_type = "network"
  internal           = var.internal
  subnets            = local.own_vpc ? [for subnet in aws_subnet.load_balancer : subnet.id] : var.load_balancer_subnet_ids
  security_groups    = [aws_security_group.load_balancer[0].id]
  # Otherwise, clients of a zone whose server is down would have to wait for DNS.
  enable_cross_zone_load_balancing = true
  tags                             = { Name = var.cluster }

  lifecycle {
    precondition {
      condition     = var.acme_agree_tos != (var.certificate_arn != null)
      error_message = "With url, set either certificate_arn or acme_agree_tos = true."
    }

    precondition {
      condition     = !local.uses_acme || !local.own_vpc || var.public_addresses || var.nat_gateway
      error_message = "The servers must reach the ACME CA: set public_addresses or nat_gateway."
    }

    precondition {
      condition     = !(local.uses_acme && var.internal && var.acme_directory == "")
      error_message = "Let's Encrypt cannot reach an internal load balancer: set certificate_arn or acme_directory."
    }

    precondition {
      condition     = local.own_vpc || length(setsubtract(var.load_balancer_subnet_ids, var.subnet_ids)) == 3
      error_message = "With vpc_id and url, set load_balancer_subnet_ids to three subnets without servers."
    }

    precondition {
      condition     = var.access == "closed" || var.internal
      error_message = "An open directory must not be on the internet: set internal = true."
    }
  }

  depends_on = [aws_route.load_balancer_out, aws_route_table_association.load_balancer]
}

resource "aws_lb_target_group" "this" {
  for_each             = local.listeners
  vpc_id               = local.vpc_id
  port                 = each.value
  protocol             = local.protocol
  deregistration_delay = 30
  tags                 = { Name = "${var.cluster}-${each.key}" }

  # Brute-force protection needs the client's IP address. Preserving it across zones would make connections from behind
  # NAT collide, so the PROXY protocol carries it.
  preserve_client_ip = false
  proxy_protocol_v2  = true

  # The client port answers before there is a public certificate. The load balancer does not verify certificates.
  health_check {
    protocol            = "HTTPS"
    port                = local.client_port
    path                = "/readyz"
    matcher             = "200"
    interval            = local.health_check.interval
    timeout             = local.health_check.interval - 1
    healthy_threshold   = local.health_check.threshold
    unhealthy_threshold = local.health_check.threshold
  }

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_lb_target_group_attachment" "server" {
  for_each         = { for pair in setproduct(keys(local.listeners), var.server_names) : join(" ", pair) => pair }
  target_group_arn = aws_lb_target_group.this[each.value[0]].arn
  target_id        = aws_instance.server[each.value[1]].id
  port             = local.listeners[each.value[0]]
}

resource "aws_lb_listener" "this" {
  for_each          = local.listeners
  load_balancer_arn = aws_lb.this[0].arn
  port              = tonumber(each.key)
  protocol          = local.protocol
  certificate_arn   = var.certificate_arn
  ssl_policy        = local.uses_acme ? null : "ELBSecurityPolicy-TLS13-1-2-2021-06"

  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.this[each.key].arn
  }
}

resource "aws_route53_record" "this" {
  count   = local.has_url && var.route53_zone_id != null ? 1 : 0
  zone_id = var.route53_zone_id
  name    = local.public_host
  type    = "A"

  alias {
    name                   = aws_lb.this[0].dns_name
    zone_id                = aws_lb.this[0].zone_id
    evaluate_target_health = false
  }
}

# Also reports a server whose first boot has failed.
resource "aws_cloudwatch_metric_alarm" "servers" {
  count               = local.has_url ? 1 : 0
  alarm_name          = "${var.cluster}-server-not-ready"
  alarm_description   = "A Quorid server has not been ready for five minutes. Logins stop if another one fails."
  namespace           = "AWS/NetworkELB"
  metric_name         = "HealthyHostCount"
  statistic           = "Maximum"
  period              = 60
  evaluation_periods  = 5
  comparison_operator = "LessThanThreshold"
  threshold           = length(var.server_names)
  treat_missing_data  = "breaching"
  alarm_actions       = var.alarm_topic_arns
  ok_actions          = var.alarm_topic_arns

  dimensions = {
    LoadBalancer = aws_lb.this[0].arn_suffix
    TargetGroup  = aws_lb_target_group.this["443"].arn_suffix
  }
}
