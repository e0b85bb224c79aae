data "aws_ami" "debian" {
  count       = var.ami_id == null ? 1 : 0
  owners      = ["136693071363"] # account id of Debian
  most_recent = true

  filter {
    name   = "name"
    values = ["debian-12-${var.architecture}-*"]
  }

  filter {
    name   = "virtualization-type"
    values = ["hvm"]
  }
}

# Volume with the directory's data. It outlives the instance, and `terraform destroy` refuses to delete it.
resource "aws_ebs_volume" "data" {
  for_each          = local.servers
  availability_zone = local.places[each.key].zone
  type              = "gp3"
  size              = var.volume_gib
  iops              = var.volume_iops
  throughput        = var.volume_throughput
  encrypted         = true
  kms_key_id        = var.kms_key_id
  tags              = { Name = "${var.cluster}-${each.key}-data", Server = each.key }

  lifecycle {
    prevent_destroy = true
    ignore_changes  = [availability_zone]
  }
}

resource "aws_instance" "server" {
  for_each                    = local.servers
  ami                         = var.ami_id != null ? var.ami_id : data.aws_ami.debian[0].id
  instance_type               = var.instance_type
  subnet_id                   = local.places[each.key].subnet_id
  private_ip                  = local.places[each.key].address
  associate_public_ip_address = var.public_addresses
  vpc_security_group_ids      = [aws_security_group.server.id]
  key_name                    = var.key_name
  iam_instance_profile        = aws_iam_instance_profile.server[each.key].name
  user_data                   = local.user_data[each.key]
  tags                        = { Name = "${var.cluster}-${each.key}", Server = each.key }

  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required" # IMDSv2
    http_put_response_hop_limit = 1
  }

  root_block_device {
    volume_type           = "gp3"
    volume_size           = 10
    encrypted             = true
    kms_key_id            = var.kms_key_id
    delete_on_termination = true
  }

  lifecycle {
    # A change of these must not stop or replace all three servers at once. Replace them one by one with -replace: see
    # docs/operations/cloud.md. A stopped instance also reads as having no public address.
    ignore_changes = [ami, user_data, key_name, associate_public_ip_address]

    precondition {
      condition     = local.own_vpc == (length(var.subnet_ids) == 0)
      error_message = "Give vpc_id and subnet_ids together, or neither."
    }

    precondition {
      condition     = var.binary_file != null ? var.binary_url == null : var.binary_url != null && var.binary_sha256 != null
      error_message = "Set either binary_file, or binary_url and binary_sha256."
    }

    precondition {
      condition     = length(distinct([for place in local.places : place.zone])) == 3
      error_message = "The three subnets must be in three availability zones."
    }

    precondition {
      condition     = alltrue([for name in var.cut_off : contains(var.server_names, name)])
      error_message = "cut_off names a server that isn't in server_names."
    }

    precondition {
      condition     = length(var.cut_off) == 0 || local.own_vpc
      error_message = "cut_off needs a VPC that is made here."
    }
  }

  depends_on = [aws_route.out, aws_route_table_association.server, aws_vpc_endpoint.s3, aws_iam_role_policy.server]
}

resource "aws_volume_attachment" "data" {
  for_each                       = local.servers
  device_name                    = "/dev/sdf"
  volume_id                      = aws_ebs_volume.data[each.key].id
  instance_id                    = aws_instance.server[each.key].id
  stop_instance_before_detaching = true
}

locals {
  # Everything else has the defaults of `quorid init`.
  settings = merge(
    {
      data_dir        = "/var/lib/quorid"
      initial_servers = local.initial_servers
      timing          = var.timing
      access          = var.access
      "tls.ca"        = "tls/ca.crt"
      "tls.cert"      = "tls/server.crt"
      "tls.key"       = "tls/server.key"
    },
    { for key, value in {
      "fallback.url" = var.url
      # A server that stops keeps serving until the load balancer has noticed.
      shutdown_delay_ms   = local.health_check.interval * (local.health_check.threshold + 1) * 1000
      metrics_from        = concat(["127.0.0.0/8"], var.client_cidrs)
      proxy_protocol_from = local.load_balancer_cidrs
    } : key => value if local.has_url },
    var.settings,
  )

  # Variables of boot.sh.
  boot = {
    binary_url     = local.binary_url == null ? "" : local.binary_url
    binary_sha256  = local.binary_sha256 == null ? "" : local.binary_sha256
    binary_region  = var.binary_file != null ? var.region : ""
    region         = var.region
    setup_url      = local.setup_url
    backups_url    = local.backups_url
    url            = local.has_url ? var.url : ""
    acme           = local.uses_acme ? "yes" : ""
    acme_directory = var.acme_directory
    acme_email     = var.acme_email
  }

  # The user data contains no secret, because everybody who can describe the instances can read it.
  user_data = {
    for name in var.server_names : name => templatefile("${path.module}/cloud-init.yaml.tftpl", {
      files = [
        { path = "/usr/local/sbin/quorid-boot", mode = "0755", content = file("${path.module}/boot.sh") },
        { path = "/usr/local/sbin/quorid-install", mode = "0755", content = file("${path.module}/install.sh") },
        { path = "/usr/local/sbin/quorid-mount-data", mode = "0755", content = file("${path.module}/mount-data.sh") },
        { path = "/etc/systemd/system/quorid.service", mode = "0644", content = file("${path.module}/../../hosts/quorid.service") },
      ]
      settings = merge(local.settings, { name = name })
      boot = merge(local.boot, {
        volume = "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${replace(aws_ebs_volume.data[name].id, "-", "")}"
      })
    })
  }
}
